import type { RequestInfo, TenantUid } from '../../machinery/api/identity.ts';
import type { ClaimSeats } from '../../protocol/services/seats.ts';
import { sleep } from '../../util/delay.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import type { FlowMetrics } from '../metrics/flow-metrics.ts';
import type { Classification, FlowIndex } from '../policy/flow-schemas.ts';
import { endsOnce } from '../request/ends-once.ts';
import { type Asked, Estimates, type Extent } from './estimate.ts';
import { type Admitted, Levels } from './levels.ts';
import { RetryAfter } from './retry-after.ts';

export type { Classification } from '../policy/flow-schemas.ts';

/** A request waits for seats for a quarter of the request timeout, up to a limit. */
const DEFAULT_WAIT_MS = 15_000;
const MAX_WAIT_MS = 60_000;
/** How often an isolate under load claims its seats, and how long what it was granted holds. */
const CLAIM_MS = 250;
const GRANT_MS = 1_000;
/** Share of a level's seats that an isolate may take without a claim. */
const UNCLAIMED = 0.25;

/** A request that may run; call `done` when its answer is made. It is over as well when its client goes. */
export interface Pass {
  done(): void;
}

/** What priority and fairness takes from its surroundings. */
export interface FlowSurroundings {
  /** ms. */
  now: () => number;
  metrics: FlowMetrics;
  /** Absent where this isolate is the only one. */
  claim?: ClaimSeats;
  /** The runtime's `waitUntil`. */
  keep?: (work: Promise<unknown>) => void;
}

interface Tenant {
  levels: Levels;
  estimates: Estimates;
  /** Of levels that have refused requests. */
  refusals: Map<string, RetryAfter>;
  /** When seats are to be claimed again at the earliest. */
  claimAt: number;
  /** Until when other isolates need some of the seats. */
  sharedUntil: number;
}

/**
 * API priority and fairness. Requests queue in the isolate that they came to. While an isolate takes more than a few seats,
 * it tells the leader of `main` how many it needs, beside its requests, and is told how many are its own; so all isolates
 * together take no more than there are, and one of them cannot starve the users of another.
 */
export class FlowControl {
  readonly #total: number;
  readonly #waitMs: number;
  readonly #surroundings: FlowSurroundings;
  readonly #tenants = new Map<TenantUid, Tenant>();

  /** `total`: requests that are served side by side for a tenant, in seats. */
  constructor(total: number, surroundings: FlowSurroundings, requestTimeoutMs = 0) {
    this.#waitMs = Math.min(requestTimeoutMs / 4 || DEFAULT_WAIT_MS, MAX_WAIT_MS);
    this.#total = total;
    this.#surroundings = surroundings;
  }

  /** The levels of a tenant, configured. */
  levels(tenant: TenantUid, index: FlowIndex): Levels {
    const { levels } = this.#tenant(tenant);
    levels.configure(index);
    return levels;
  }

  /**
   * Waits for seats. Where there are none to be had, gives the seconds after which to try again: 429. Ends early when the
   * client goes.
   */
  async enter(
    uid: TenantUid,
    index: FlowIndex,
    classification: Classification,
    asked: Asked,
    signal: AbortSignal,
  ): Promise<Pass | number> {
    const { now, metrics } = this.#surroundings;
    const tenant = this.#tenant(uid);
    const { levels, estimates } = tenant;
    levels.configure(index);
    const { schema, level, flow } = classification;
    const counts = metrics.of(schema.name, level.name);
    const seats = level.exempt ? 1 : estimates.seats(asked, levels.level(level.name)?.widest ?? 1);
    counts.estimated(seats);
    const turn = settledElsewhere<boolean>();
    const ticket: Admitted = {
      flow: `${schema.name}\0${flow}`,
      seats,
      arrived: now(),
      started: undefined,
      queue: -1,
      classification,
      user: asked.user,
      info: asked.info,
      counts,
      run: () => turn.resolve(true),
    };
    const taken = levels.add(ticket, ticket.arrived);
    this.#claim(tenant, level.name, ticket.arrived);
    if (!taken) return refused(tenant, level.name, now());
    const done = endsOnce(signal, () => {
      if (levels.abandon(ticket, 'cancelled', now())) turn.resolve(false);
      else this.#finish(levels, ticket);
    });
    if (ticket.started !== undefined) return { done };
    if (!(await this.#wait(levels, ticket, turn))) return refused(tenant, level.name, now());
    await pollNetwork();
    return { done };
  }

  /** Remembers how large a collection is; `more` objects followed the page that was read. */
  listed(tenant: TenantUid, info: RequestInfo, page: Extent, more: number): void {
    this.#tenant(tenant).estimates.listed(info, page, more);
  }

  #finish(levels: Levels, ticket: Admitted): void {
    const now = this.#surroundings.now();
    if (!levels.finish(ticket, now)) return;
    const seconds = (now - (ticket.started ?? now)) / 1000;
    if (ticket.info.verb === 'watch') ticket.counts.watchBegan(seconds);
    else ticket.counts.ran(seconds);
  }

  /** Claims seats, beside the request, if its level is under load here and the last claim is old. */
  #claim(tenant: Tenant, name: string, now: number): void {
    const { claim, keep } = this.#surroundings;
    const { levels } = tenant;
    const level = levels.level(name);
    if (claim === undefined || level === undefined || level.config.exempt || now < tenant.claimAt) return;
    if (now >= tenant.sharedUntil && level.seats !== level.nominal) levels.grant(new Map(), now);
    if (level.seatsInUse + level.seatsWaiting <= level.nominal * UNCLAIMED) return;
    tenant.claimAt = now + CLAIM_MS;
    const claims = levels.claims();
    const work = claim(claims).then((seats) => {
      if (seats === undefined) return;
      const answered = this.#surroundings.now();
      tenant.sharedUntil = answered + GRANT_MS;
      levels.grant(new Map(claims.map(({ level }, i) => [level, seats[i]!])), answered);
    });
    keep?.(work);
  }

  /** Whether the request's turn came in time. */
  async #wait(levels: Levels, ticket: Admitted, turn: PromiseWithResolvers<boolean>): Promise<boolean> {
    const timer = setTimeout(() => {
      if (levels.abandon(ticket, 'timedOut', this.#surroundings.now())) turn.resolve(false);
    }, this.#waitMs);
    try {
      return await turn.promise;
    } finally {
      clearTimeout(timer);
    }
  }

  #tenant(uid: TenantUid): Tenant {
    const known = this.#tenants.get(uid);
    if (known !== undefined) return known;
    const made: Tenant = {
      levels: new Levels(this.#total, this.#surroundings.metrics),
      estimates: new Estimates(),
      refusals: new Map(),
      claimAt: 0,
      sharedUntil: 0,
    };
    this.#tenants.set(uid, made);
    return made;
  }
}

/**
 * The runtime reads the network only when nothing is ready to run. Without this pause, a level whose requests need no
 * network would empty its whole queue before a request of another level is seen.
 */
const pollNetwork = (): Promise<void> => sleep(0);

/** Counts a refusal of a level; gives the seconds after which its client should try again. */
function refused({ refusals }: Tenant, level: string, now: number): number {
  const known = refusals.get(level) ?? new RetryAfter();
  refusals.set(level, known);
  return known.refused(Math.floor(now / 1000));
}
