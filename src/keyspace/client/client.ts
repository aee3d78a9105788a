import { encodeProposal, proposalId } from '../../protocol/storage/commands.ts';
import {
  type Batch,
  type Consistency,
  FutureRevisionError,
  type GetResult,
  type ListPage,
  type ListRequest,
  OutcomeUnknownError,
  type PolicyChanges,
  type ProposeResult,
  type Revision,
  type Store,
  TooLargeError,
  UnavailableError,
  type WatchRequest,
  type WatchStream,
} from '../../protocol/storage/keyspace.ts';
import type { Precondition } from '../../protocol/storage/nearby.ts';
import { isValueTooLarge } from '../../protocol/storage/value-limit.ts';
import { OPERATIONS, type ReplicaOperation } from '../../protocol/wire/operations.ts';
import { outcomeRace } from '../routing/nearby.ts';
import { locateReplicas } from '../routing/nearest.ts';
import { majorityPolicyRevision } from '../routing/passive.ts';
import type { Route } from '../routing/route.ts';
import { boundedGet } from '../shared/bounded-get.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import { withPreconditions } from '../shared/preconditions.ts';
import { readFrom } from '../shared/read-from.ts';
import { resumedPage } from '../shared/resumed-page.ts';
import { ATTEMPT_MS, Calls } from './calls.ts';
import { NearbyReader } from './nearby-reader.ts';
import { openWatch } from './watch.ts';

/** The timeout of one attempt of a read that waits at the replica. */
const WAITING_ATTEMPT_MS = 4_000;
const NO_PROPOSAL = new Uint8Array();

/**
 * The lowest layer: encodes calls to one shard and decodes the responses. It records the highest revision that the
 * isolate has seen and makes relaxed reads wait for it, so a lagging replica cannot hide the isolate's own writes.
 */
export class Client implements Store {
  readonly #route: Route;
  readonly #deps: Dependencies;
  readonly #passive: boolean;
  readonly #nearby: NearbyReader;
  readonly #calls: Calls;

  constructor(route: Route, deps: Dependencies, reads?: 'passive') {
    this.#passive = reads === 'passive';
    this.#route = route;
    this.#nearby = new NearbyReader(route, deps.now, this.#passive);
    this.#calls = new Calls(route, deps);
    this.#deps = deps;
  }

  get(keys: string[], consistency: Consistency): Promise<GetResult> {
    return boundedGet(consistency, async (wanted, maxBytes) => {
      const request = { keys, consistency: wanted, maxBytes };
      const nearby = await this.#nearby.get(request);
      if (nearby === undefined && wanted.type === 'lock') this.#nearby.noteLock(keys[0]!);
      const result = this.#seen(nearby ?? (await this.#read(OPERATIONS.get, OPERATIONS.passiveGet, request)));
      return nearby === undefined || wanted.type === 'linearizable' ? result : { ...result, nearby: true };
    });
  }

  async list(request: ListRequest): Promise<ListPage> {
    let isUnconfirmed = false;
    const page = await resumedPage(request, async (part) => {
      const nearby = await this.#nearby.list(part);
      isUnconfirmed ||= nearby !== undefined && part.consistency.type !== 'linearizable';
      const response = nearby ?? (await this.#read(OPERATIONS.list, OPERATIONS.passiveList, part));
      return part.consistency.type === 'exact' ? response : this.#seen(response);
    });
    return isUnconfirmed ? { ...page, nearby: true } : page;
  }

  propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    this.#nearby.releaseLocks(batch.conditions.map(({ key }) => key));
    return withPreconditions(batch, (logged, preconditions) => this.#propose(logged, preconditions, policyRevision));
  }

  async #propose(batch: Batch, preconditions: readonly Precondition[], policy?: Revision): Promise<ProposeResult> {
    for (const operation of batch.operations) {
      if (operation.type === 'put' && isValueTooLarge(operation)) throw new TooLargeError('value is too large');
    }
    const { memory } = this.#route;
    for (let tries = 1; ; tries++) {
      const { now } = this.#deps;
      const id = proposalId(now() + memory.ahead, crypto.getRandomValues(new Uint8Array(8)));
      const isConditional = preconditions.length > 0;
      const writes = !isConditional || batch.conditions.length + batch.operations.length > 0;
      const proposal = writes ? encodeProposal(id, batch, policy) : NO_PROPOSAL;
      const race = writes ? outcomeRace(this.#route, proposal, now) : undefined;
      const attempts = { first: this.#calls.leader(), attemptMs: ATTEMPT_MS, writes, race, deadlines: batch.deadlines };
      const { result, mayBeDone } = await (isConditional
        ? this.#calls.call({ operation: OPERATIONS.proposeIf, request: { preconditions, proposal }, ...attempts })
        : this.#calls.call({ operation: OPERATIONS.propose, request: proposal, ...attempts }));
      if ('ok' in result) {
        const revision = result.ok ? result.revisions.at(-1) : 'current' in result && result.current?.modRevision;
        this.#seen({ revision: revision || 0, policyRevision: result.policyRevision });
        return 'failed' in result ? { ...result, failed: batch.conditions[result.failed]! } : result;
      }
      // The id has expired by the log's clock. A new id is safe only if no earlier attempt can have been applied.
      memory.ahead = result.expired - now();
      if (mayBeDone) throw new OutcomeUnknownError('the write may have happened');
      if (tries > 1) throw new UnavailableError('the clock of the shard moves');
    }
  }

  watch(request: WatchRequest, signal: AbortSignal): Promise<WatchStream> {
    return openWatch(this.#route, this.#deps, request, signal);
  }

  async policyRevision(): Promise<Revision> {
    if (!this.#passive) return (await this.get([], { type: 'linearizable' })).policyRevision;
    return (await majorityPolicyRevision(this.#route)) ?? new Client(this.#route, this.#deps).policyRevision();
  }

  async policyChanges(after: Revision): Promise<PolicyChanges> {
    return (await this.#nearby.policyChanges(after)) ?? this.#ask(OPERATIONS.policy, after, OPERATIONS.passivePolicy);
  }

  async work(limit: number, notOlderThan?: Revision, after?: number) {
    const { rows, revision } = await readFrom(notOlderThan, (consistency) =>
      this.#ask(OPERATIONS.work, { limit, consistency, after }),
    );
    // Later reads must reflect the writes that caused these rows.
    if (revision !== undefined) this.#seen({ revision, policyRevision: 0 });
    else if (rows.length > 0) await this.get([], { type: 'linearizable' });
    return rows;
  }

  async #ask<Request, Result>(
    operation: ReplicaOperation<Request, Result>,
    request: Request,
    passive?: ReplicaOperation<Request, Result>,
  ): Promise<Result> {
    const attempts = { first: this.#calls.leader(), attemptMs: ATTEMPT_MS, writes: false };
    return (await this.#calls.call({ operation, request, passive: this.#passive ? passive : undefined, ...attempts }))
      .result;
  }

  async #read<Request extends { consistency: Consistency }, Result>(
    operation: ReplicaOperation<Request, Result>,
    passive: ReplicaOperation<Request, Result>,
    wanted: Request,
  ): Promise<Result> {
    const { consistency } = wanted;
    const relaxed = consistency.type === 'any';
    const nextPage = this.#route.multiRegion && consistency.type === 'exact' && consistency.nearby === true;
    if (relaxed || nextPage) await locateReplicas(this.#route, this.#deps.now);
    const { seen } = this.#route.memory;
    const request: Request =
      relaxed && seen > 0 ? { ...wanted, consistency: { type: 'notOlderThan', revision: seen } } : wanted;
    const first = relaxed || nextPage ? this.#nearest() : this.#calls.leader();
    const waits = consistency.type === 'notOlderThan' || consistency.type === 'exact' || relaxed;
    const attemptMs = waits ? WAITING_ATTEMPT_MS : ATTEMPT_MS;
    try {
      const attempts = { first, attemptMs, writes: false, relaxed };
      return (await this.#calls.call({ operation, request, passive: this.#passive ? passive : undefined, ...attempts }))
        .result;
    } catch (error) {
      if (!(error instanceof FutureRevisionError) || !('revision' in consistency)) throw error;
      if (!nextPage) throw new FutureRevisionError(consistency.revision, error.current);
      // The nearest replica lags.
      this.#route.failed(first, this.#deps.now());
      return this.#read(operation, passive, {
        ...wanted,
        consistency: { type: 'exact', revision: consistency.revision },
      });
    }
  }

  #nearest(): number {
    const { now, random } = this.#deps;
    return this.#route.spread(now(), random)[0]!;
  }

  #seen<T extends { revision: Revision; policyRevision: Revision }>(result: T): T {
    const { memory } = this.#route;
    if (result.policyRevision > memory.policySeen) memory.policySeen = result.policyRevision;
    if (result.revision > memory.seen) memory.seen = result.revision;
    return result;
  }
}
