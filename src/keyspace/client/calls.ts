import { isOverloaded, isRetryable, logPlatformError } from '../../protocol/platform-errors.ts';
import { noteSpendingLimit } from '../../protocol/spending-limit.ts';
import {
  type Batch,
  CompactedError,
  FutureRevisionError,
  NoSpaceError,
  OutcomeUnknownError,
  OverloadedError,
  TooLargeError,
  UnavailableError,
} from '../../protocol/storage/keyspace.ts';
import {
  type StorageFailedError,
  storageErrorCode,
  storageErrorIn,
  storageErrorOf,
} from '../../protocol/storage/storage-error.ts';
import { requireInTime } from '../../protocol/storage/write-deadline.ts';
import type { ReplicaResponse, Status } from '../../protocol/wire/messages.ts';
import {
  OPERATIONS,
  type ReplicaOperation,
  responseTo,
  type TypedResponse,
  withSuspect,
} from '../../protocol/wire/operations.ts';
import { timeoutScaleFor } from '../../protocol/wire/timeouts.ts';
import { backoff } from '../../util/delay.ts';
import { elapsedSince } from '../../util/elapsed.ts';
import { noteLatency } from '../routing/nearby.ts';
import { readPassively } from '../routing/passive.ts';
import type { Route } from '../routing/route.ts';
import { findGroup, lossOf } from '../routing/search.ts';
import { impatientLink } from '../routing/silence.ts';
import { followTombstone } from '../routing/tombstone.ts';
import { ResponseTooLargeError } from '../shared/bounded-get.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import { PreconditionError } from '../shared/preconditions.ts';

const DEADLINE_MS = 6_000;
export const ATTEMPT_MS = 2_000;
/** A shorter attempt would time out on a healthy distant replica and mark it as unreachable. */
const MIN_ATTEMPT_MS = 750;
/** Made even past the deadline: the platform's clock stands still during CPU work and then jumps. */
const MIN_ATTEMPTS = 3;
/** For this long after it could not reach the leader, an isolate sends its calls through a follower at once. */
const RELAY_MS = 10_000;
const BACKOFF_MS = 15;
const MAX_BACKOFF_MS = 250;

interface Call<Request, Result> extends Attempts {
  operation: ReplicaOperation<Request, Result>;
  request: NoInfer<Request>;
  /** Tried first. It leaves an idle group idle. */
  passive?: ReplicaOperation<Request, Result> | undefined;
  /** Gets the response to the first attempt, and may know it sooner. */
  race?: ((response: Promise<TypedResponse<Result>>) => Promise<TypedResponse<Result>>) | undefined;
}

/** A call whose request is encoded, once for all attempts. */
type Sent<Result> = Omit<Call<never, Result>, 'request'> & { body: Uint8Array };

interface Attempts extends Pick<Batch, 'deadlines'> {
  first: number;
  attemptMs: number;
  /** Whether an attempt without a response may have had an effect. */
  writes: boolean;
  /** Whether any replica can serve it without the leader. */
  relaxed?: boolean;
}

/** The state of one call between its attempts. */
interface Progress {
  target: number;
  suspect: number;
  /** Whether the suspect comes from an earlier call. It does until a replica has responded. */
  isRemembered?: boolean;
  /** Whether a follower declined to forward on those grounds, which is no failure of the leader. */
  wasSentBack?: boolean;
  mayBeDone: boolean;
  failures: number;
  /** Replicas that reported an overload; they are not called again. */
  overloaded: number[];
  /** Whether the last attempt is repeated on the same replica. */
  repeat?: boolean;
  fault?: StorageFailedError | undefined;
  /** The last replica that knew no leader. */
  leaderless?: number;
  leaderRejects?: boolean;
}

/**
 * Sends a call to one replica after another until one serves it. Every attempt sends the same bytes, so replicas
 * deduplicate a proposal by its id. Once an attempt may have written, every error becomes OutcomeUnknownError, because
 * clients take any other error to mean that nothing was written.
 */
export class Calls {
  readonly #route: Route;
  readonly #deps: Dependencies;

  constructor(route: Route, deps: Dependencies) {
    this.#route = route;
    this.#deps = deps;
  }

  leader(): number {
    const { memory, members } = this.#route;
    if (memory.leader !== 0) return memory.leader;
    const reachable = members.filter((id) => (memory.avoid.get(id) ?? 0) <= this.#deps.now());
    return Math.min(...(reachable.length > 0 ? reachable : members));
  }

  /** The result, and whether an earlier attempt may have had an effect. */
  async call<Request, Result>(call: Call<Request, Result>): Promise<{ result: Result; mayBeDone: boolean }> {
    const { now } = this.#deps;
    const body = call.operation.request.encode(call.request);
    const passive = call.passive && (await readPassively(this.#route, call.passive, call.request, now()));
    if (passive) return { result: passive.result(), mayBeDone: false };
    const progress: Progress = { target: call.first, suspect: 0, mayBeDone: false, failures: 0, overloaded: [] };
    const started = now();
    const { relay } = this.#route.memory;
    if (relay?.leader === call.first && elapsedSince(relay.at, started) < RELAY_MS)
      [progress.target, progress.suspect, progress.isRemembered] = [relay.follower, relay.leader, true];
    try {
      const served = await this.#attempts({ ...call, body }, progress);
      if (progress.failures === 0) noteLatency(this.#route, now() - started, now);
      if (call.writes) this.#route.memory.contact.confirm();
      return { result: served.result(), mayBeDone: progress.mayBeDone };
    } catch (cause) {
      if (!progress.mayBeDone) throw cause;
      throw new OutcomeUnknownError(`the write may have happened: ${(cause as Error).message}`, { cause });
    }
  }

  async #attempts<Result>(call: Sent<Result>, progress: Progress): Promise<TypedResponse<Result>> {
    const { now } = this.#deps;
    const timeoutScale = this.#route.timeoutScale * timeoutScaleFor(call.body.length);
    let deadline = now() + DEADLINE_MS * timeoutScale;
    for (;;) {
      requireInTime(call, progress.mayBeDone);
      if (progress.overloaded.includes(progress.target)) throw overloadError();
      const timeout = Math.max(MIN_ATTEMPT_MS, Math.min(call.attemptMs * timeoutScale, deadline - now()));
      const over = now() + timeout;
      const response = await this.#attempt(call, progress, timeout);
      // No response could be read while this process was stalled, so that time does not count.
      deadline += Math.max(0, now() - over);
      if (response?.status === 'ok') return response;
      // A leader with older code cannot check preconditions.
      if (response?.status === 'malformed' && call.operation.name === OPERATIONS.proposeIf.name)
        throw new PreconditionError(0);
      if (response !== undefined) throwFinal(response);
      // A spending limit holds for every replica.
      if (noteSpendingLimit(progress.fault)) throw progress.fault;
      if (now() >= deadline && progress.failures + 1 >= MIN_ATTEMPTS) break;
      const before = progress.target;
      if (!progress.repeat) await this.#next(progress, response);
      const redirected =
        response?.status === 'notLeader' && progress.target === response.leader && progress.target !== before;
      if (!redirected || progress.failures > 3) await this.#backOff(progress.failures);
      progress.failures++;
    }
    // Some writes need every member, and an interrupted bootstrap may have left one that nobody has started.
    if (call.writes && progress.leaderRejects) await this.#route.join();
    throw (
      lossOf(this.#route, now()) ??
      progress.fault ??
      new UnavailableError('no replica of the shard could answer in time')
    );
  }

  /** Undefined if the replica did not respond. */
  async #attempt<Result>(
    call: Sent<Result>,
    progress: Progress,
    timeout: number,
  ): Promise<TypedResponse<Result> | undefined> {
    const { operation, body, race } = call;
    progress.repeat = false;
    try {
      const pending = impatientLink(this.#route, progress.target)
        .call(withSuspect(operation.name, progress.suspect, progress.isRemembered), body, timeout)
        .then((bytes) => responseTo(operation, bytes));
      const response = await (progress.failures === 0 && race ? race(pending) : pending);
      if (response.leader !== 0 && response.leader !== progress.suspect) this.#route.memory.leader = response.leader;
      if (progress.suspect !== 0 && this.#route.multiRegion) this.#noteRelay(progress, response);
      progress.fault = storageErrorIn(response, progress.target) ?? progress.fault;
      progress.leaderRejects ||= response.status === 'unavailable' && response.leader === progress.target;
      if (response.status === 'unknown') progress.mayBeDone ||= call.writes;
      if (response.status === 'unsupportedVersion')
        this.#log(progress, new Error(`the replica reads protocol versions up to ${response.revision}`));
      return response;
    } catch (error) {
      this.#failed(call, progress, error);
      return undefined;
    }
  }

  #noteRelay(progress: Progress, { status, leader }: ReplicaResponse): void {
    const { suspect, target, failures, isRemembered } = progress;
    const { memory } = this.#route;
    progress.isRemembered = false;
    // A quiescent follower does not forward, so this call must find out whether the leader is still unreachable.
    if (isRemembered && status === 'notLeader') {
      [progress.suspect, progress.wasSentBack, memory.relay] = [0, true, undefined];
      memory.contact.forget(suspect);
    } else if (leader !== suspect || target === suspect) memory.relay = undefined;
    else if (status === 'ok' && failures > 0)
      [memory.leader, memory.relay] = [leader, { leader, follower: target, at: this.#deps.now() }];
  }

  /** Any error leaves the outcome open, an overload too: the platform also reports one when it resets a running object. */
  #failed(call: Attempts, progress: Progress, error: unknown): void {
    this.#log(progress, error);
    progress.fault = storageErrorOf(storageErrorCode(error), progress.target) ?? progress.fault;
    progress.mayBeDone ||= call.writes;
    // After a restart the same object serves again, so suspecting it would only move the leader away.
    progress.repeat = progress.failures === (progress.wasSentBack ? 1 : 0) && isRetryable(error);
    if (progress.repeat) return;
    if (!isOverloaded(error)) [progress.suspect, progress.isRemembered] = [progress.target, false];
    else if (call.relaxed) progress.overloaded.push(progress.target);
    else {
      // The next request asks another replica who leads, in case this one has lost the leadership.
      this.#route.failed(progress.target, this.#deps.now());
      throw overloadError();
    }
    this.#route.failed(progress.target, this.#deps.now());
  }

  #log({ target }: Progress, error: unknown): void {
    logPlatformError(`call to replica ${this.#route.shard}/${target}`, error);
  }

  /** Chooses the next target: the leader that the response names, or else the next member. */
  async #next(progress: Progress, response: ReplicaResponse | undefined): Promise<void> {
    const now = this.#deps.now();
    if (response !== undefined && followTombstone(this.#route, response)) {
      progress.target = this.leader();
      return;
    }
    if (response?.status === 'notReplica') {
      if (await findGroup(this.#route, now)) return;
      this.#route.failed(progress.target, now);
    }
    if (response === undefined || response.status === 'notReplica') await this.#route.learn(now);
    const { members } = this.#route;
    const named = response?.leader ?? 0;
    if (response !== undefined && named === 0) progress.leaderless = progress.target;
    // A quiescent follower goes on naming a leader that has stepped down or lost its storage.
    if (named === progress.leaderless && named !== progress.target && named !== progress.suspect) {
      progress.suspect = named;
      return;
    }
    if (named !== 0 && named !== progress.target && named !== progress.suspect) {
      progress.target = named;
      return;
    }
    const at = members.indexOf(progress.target);
    progress.target = members[(at + 1) % members.length]!;
  }

  #backOff(failures: number): Promise<void> {
    const { random, sleep } = this.#deps;
    const ceiling = backoff(BACKOFF_MS, failures, MAX_BACKOFF_MS);
    return sleep(ceiling / 2 + (random() * ceiling) / 2);
  }
}

/** Throws for a rejection that a retry would not change. */
function throwFinal(response: ReplicaResponse): void {
  const final = FINAL[response.status];
  if (final !== undefined) throw final(response);
}

const FINAL: Partial<Record<Status, (response: ReplicaResponse) => Error>> = {
  compacted: ({ revision }) => new CompactedError(revision),
  future: ({ revision }) => new FutureRevisionError(revision, revision),
  tooLarge: ({ revision: bytes }) =>
    bytes > 0 ? new ResponseTooLargeError(bytes) : new TooLargeError('the request is too large'),
  noSpace: () => new NoSpaceError('the storage quota is reached'),
  malformed: () => new TypeError('the replica could not read the request'),
  overloaded: overloadError,
  stale: ({ revision: index }) => new PreconditionError(index),
};

function overloadError(): Error {
  return new OverloadedError('the shard is overloaded');
}
