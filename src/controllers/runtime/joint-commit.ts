/**
 * Commits the writes that follow from one decision in one log entry. Each is an API call of its own, and passes every
 * stage up to its proposal, where it is held. No call gets its response before its write has committed.
 *
 * Sharing is only a shortcut. Writes that cannot share are sent by themselves, and a dependent one then waits for those
 * before it. So it is for a slow webhook, a second charge to a quota, a failed condition, and a server in another isolate.
 */
import type { WriteGate } from '../../apiserver/request/client-request.ts';
import { mayLeaveMain } from '../../keyspace/shared/shards.ts';
import { conflict } from '../../machinery/status/status.ts';
import { canFollow, joinBatches, splitResult } from '../../protocol/storage/joined-batch.ts';
import {
  type Batch,
  isPolicyKey,
  keysOf,
  NoSpaceError,
  type Operation,
  type ProposeResult,
  type Revision,
} from '../../protocol/storage/keyspace.ts';
import { DeadlineExceededError } from '../../protocol/storage/write-deadline.ts';
import type { ControllerClient } from './client.ts';

/** Held writes are sent once no other has joined them for this long. */
export const HOLD_MS = 50;
const MAX_WRITES = 128;
const MAX_BYTES = 512 << 10;

/** Makes one write with the client that it is given. It must reject if that fails and others depend on it. */
export type Send = (client: ControllerClient) => Promise<unknown>;

/** Says what to keep of an operation. Its value can be large, and a run can make hundreds. */
export type Summarize<Summary> = (operation: Operation) => Summary[];

interface Member<Summary = unknown> {
  /** The members that must commit if this one is to. */
  needs: readonly Member[];
  /** Of its latest proposal. */
  summaries?: Summary[];
  hasCommitted: boolean;
  hasEnded: boolean;
  /** Resolves when its call has ended, with the error if there is one. */
  ended: Promise<{ error: unknown } | undefined>;
}

interface Held {
  member: Member;
  batch: Batch;
  policyRevision: Revision | undefined;
  propose: Parameters<WriteGate>[2];
  /** With undefined, it has to be sent by itself. */
  settle: PromiseWithResolvers<ProposeResult | undefined>;
}

const bytesOf = ({ operations }: Batch): number =>
  operations.reduce((sum, one) => sum + (one.type === 'put' ? one.value.length : 0), 0);

/** Policy has a group commit of its own, and a batch across shards is not atomic. */
const isPlain = (batch: Batch): boolean => !keysOf(batch).some((key) => isPolicyKey(key) || mayLeaveMain(key));

export class JointCommit<Summary = unknown> {
  readonly #cluster: ControllerClient;
  readonly #summarize: Summarize<Summary>;
  readonly #members: Member<Summary>[] = [];
  #held: Held[] = [];
  #bytes = 0;
  /** False once writes had to be sent early, until the next {@link flush}. */
  #holds = true;
  #timer: ReturnType<typeof setTimeout> | undefined;

  private constructor(cluster: ControllerClient, summarize: Summarize<Summary>) {
    [this.#cluster, this.#summarize] = [cluster, summarize];
  }

  /** Runs `body`, and commits the writes that it has added, even if it throws. Then throws as {@link flush} does. */
  static run<T, Summary = never>(
    cluster: ControllerClient,
    body: (commit: JointCommit<Summary>) => Promise<T>,
    summarize: Summarize<Summary> = () => [],
  ): Promise<T> {
    const commit = new JointCommit(cluster, summarize);
    return body(commit).finally(() => commit.flush());
  }

  /** Of the writes so far. A server in another isolate shows none. */
  get summaries(): Summary[] {
    return this.#members.flatMap(({ summaries = [] }) => summaries);
  }

  /** Resolves once the write is admitted and held, or else ends as `send` does. */
  add(send: Send): Promise<void> {
    return this.#start(send, []);
  }

  /** As {@link add}, for a write that fails with a conflict unless all that have been added commit. */
  addDependent(send: Send): Promise<void> {
    return this.#start(send, [...this.#members]);
  }

  /** Waits until all writes have ended, and throws the first error that `add` has not. */
  async flush(): Promise<void> {
    this.#release();
    const failures = await Promise.all(this.#members.map(({ ended }) => ended));
    this.#holds = true;
    const failure = failures.find((one) => one !== undefined);
    if (failure !== undefined) throw failure.error;
  }

  async #start(send: Send, needs: readonly Member[]): Promise<void> {
    const [held, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<Awaited<Member['ended']>>()];
    const member: Member<Summary> = { needs, hasCommitted: false, hasEnded: false, ended: ended.promise };
    const gate: WriteGate = async (batch, policyRevision, propose) => {
      if (member.hasCommitted || batch.operations.length === 0) return propose(batch, policyRevision);
      const isFirst = member.summaries === undefined;
      member.summaries = batch.operations.flatMap(this.#summarize);
      const entry: Held = { member, batch, policyRevision, propose, settle: Promise.withResolvers() };
      const isHeld = isFirst && this.#hold(entry);
      if (isHeld) held.resolve();
      const result = (isHeld && (await entry.settle.promise)) || (await this.#sendAlone(entry));
      member.hasCommitted = result.ok;
      return result;
    };
    const call = send(this.#cluster.through(gate)).finally(() => {
      member.hasEnded = true;
    });
    call.then(
      () => ended.resolve(undefined),
      (error: unknown) => ended.resolve({ error }),
    );
    await Promise.race([held.promise, call]);
    if (member.hasCommitted || !member.hasEnded) this.#members.push(member);
  }

  #hold(entry: Held): boolean {
    const { member, batch, policyRevision } = entry;
    const isHeld = (one: Member): boolean => this.#held.some((other) => other.member === one);
    const bytes = this.#bytes + bytesOf(batch);
    const fits = this.#holds && this.#held.length < MAX_WRITES && bytes <= MAX_BYTES;
    const canJoin =
      isPlain(batch) &&
      member.needs.every((one) => one.hasCommitted || isHeld(one)) &&
      this.#held.every((other) => other.policyRevision === policyRevision && canFollow(batch, keysOf(other.batch)));
    if (!fits || !canJoin) return false;
    this.#held.push(entry);
    this.#bytes = bytes;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#release(), HOLD_MS);
    return true;
  }

  async #sendAlone({ member, batch, policyRevision, propose }: Held): Promise<ProposeResult> {
    this.#release();
    await Promise.all(member.needs.map(({ ended }) => ended));
    if (member.needs.every(({ hasCommitted }) => hasCommitted)) return propose(batch, policyRevision);
    throw conflict({ group: '', name: 'record' }, keysOf(batch)[0] ?? '', 'a write that it depends on has failed');
  }

  #release(): void {
    const held = this.#held;
    [this.#held, this.#bytes, this.#holds] = [[], 0, false];
    clearTimeout(this.#timer);
    if (held.length === 0) return;
    const batches = held.map(({ batch }) => batch);
    const { propose, policyRevision } = held[0]!;
    propose(joinBatches(batches), policyRevision).then(
      (result) => {
        for (const [i, own] of splitResult(batches, result).entries()) held[i]!.settle.resolve(own);
      },
      (error: unknown) => {
        // These may concern only some of the writes, and nothing was written.
        const isOfSome = error instanceof DeadlineExceededError || error instanceof NoSpaceError;
        for (const { settle } of held) isOfSome ? settle.resolve(undefined) : settle.reject(error);
      },
    );
  }
}
