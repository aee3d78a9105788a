import type { RequestInfo, UserInfo } from '../../machinery/api/identity.ts';
import type { SeatClaim } from '../../protocol/services/seats.ts';
import type { FlowCounts, FlowMetrics } from '../metrics/flow-metrics.ts';
import type { Classification, FlowIndex, PriorityLevel } from '../policy/flow-schemas.ts';
import { QueueSet, type Ticket } from './queue-set.ts';

/** A request as a level sees it. */
export interface Admitted extends Ticket {
  readonly classification: Classification;
  readonly user: UserInfo;
  readonly info: RequestInfo;
  readonly counts: FlowCounts;
  /** Lets it run. */
  readonly run: () => void;
}

/** Counts since the isolate started. */
export interface LevelCounts {
  dispatched: number;
  rejected: number;
  timedOut: number;
  cancelled: number;
}

/** One priority level at work. */
export class Level {
  config: PriorityLevel;
  /** Seats by its shares. */
  nominal = 0;
  /** How many of them are this isolate's: all, unless other isolates need some. */
  seats = 0;
  seatsInUse = 0;
  seatsWaiting = 0;
  /** The most seats that were taken and waited for at once, since the last claim. */
  peak = 0;
  queues: QueueSet<Admitted> | undefined;
  readonly executing = new Set<Admitted>();
  readonly counts: LevelCounts = { dispatched: 0, rejected: 0, timedOut: 0, cancelled: 0 };

  constructor(config: PriorityLevel, queues: QueueSet<Admitted> | undefined) {
    this.config = config;
    this.queues = queues;
  }

  get waiting(): number {
    return this.queues?.waiting ?? 0;
  }

  /** Notes a change of the seats that are taken or waited for. */
  take(inUse: number, waiting: number): void {
    this.seatsInUse += inUse;
    this.seatsWaiting += waiting;
    this.peak = Math.max(this.peak, this.seatsInUse + this.seatsWaiting);
  }

  /** Seats of its own that others may use while it does not. */
  get lendable(): number {
    return Math.round((this.seats * this.config.lendablePercent) / 100);
  }

  /** The most seats that it may take, borrowed ones included. */
  get ceiling(): number {
    const { borrowingLimitPercent: limit } = this.config;
    return limit === undefined ? Number.POSITIVE_INFINITY : this.seats + Math.round((this.seats * limit) / 100);
  }

  /** The most seats that one of its requests may take (upstream's shares of them). */
  get widest(): number {
    const { handSize } = this.config.queuing ?? { handSize: 1 };
    return Math.max(1, Math.min(Math.ceil(this.nominal * 0.15), Math.floor(this.nominal / handSize)));
  }
}

/** Share of the seats in demand that is claimed beyond them. */
const HEADROOM = 0.25;
/** Divided among a cluster's levels. The API accepts millions per level, which would exhaust an isolate. */
const MAX_QUEUES = 16_384;

/**
 * The levels of a tenant in this isolate: who may run, who waits, who is refused. A level always gets its own seats;
 * beyond them it borrows what others may lend and do not use.
 */
export class Levels {
  readonly #total: number;
  readonly #metrics: FlowMetrics;
  readonly #levels = new Map<string, Level>();
  #index: FlowIndex | undefined;

  /** `total`: seats of the whole tenant. */
  constructor(total: number, metrics: FlowMetrics) {
    this.#total = total;
    this.#metrics = metrics;
  }

  /** Takes over another configuration; what waits and runs stays where its level does. */
  configure(index: FlowIndex): void {
    if (this.#index === index) return;
    this.#index = index;
    let shares = 0;
    for (const { shares: own } of index.levels.values()) shares += own;
    for (const [name, level] of this.#levels) {
      if (index.levels.has(name) || level.executing.size > 0 || level.waiting > 0) continue;
      this.#levels.delete(name);
      this.#metrics.levelRemoved(name);
    }
    for (const [name, config] of index.levels) {
      const level = this.#levels.get(name) ?? new Level(config, queuesOf(config, index));
      this.#levels.set(name, level);
      if (!sameQueuing(level.config, config) && level.waiting === 0 && level.executing.size === 0)
        level.queues = queuesOf(config, index);
      level.config = config;
      level.nominal = shares === 0 ? 0 : Math.ceil((this.#total * config.shares) / shares);
      this.#grant(level, level.nominal);
    }
  }

  get all(): ReadonlyMap<string, Level> {
    return this.#levels;
  }

  level(name: string): Level | undefined {
    return this.#levels.get(name);
  }

  /** What this isolate needs of each level, with some room for more. */
  claims(): SeatClaim[] {
    const limited = [...this.#levels.values()].filter(({ config }) => !config.exempt);
    return limited.map((level) => {
      const wanted = Math.ceil(level.peak * (1 + HEADROOM));
      level.peak = level.seatsInUse + level.seatsWaiting;
      return { level: level.config.name, seats: level.nominal, wanted };
    });
  }

  /** Takes over how many of its seats each level has in this isolate; levels left out have all of them. */
  grant(seats: ReadonlyMap<string, number>, now: number): void {
    for (const [name, level] of this.#levels) this.#grant(level, seats.get(name) ?? level.nominal);
    for (const level of this.#levels.values()) this.#dispatch(level, now);
  }

  #grant(level: Level, seats: number): void {
    level.seats = seats;
    const { nominal, lendable, ceiling } = level;
    const upper = ceiling === Number.POSITIVE_INFINITY ? nominal + this.#total : ceiling;
    this.#metrics.limits(level.config.name, { nominal, lower: nominal - lendable, upper, current: seats });
  }

  /** Takes a request in: it runs now, or waits, or is refused (false). */
  add(ticket: Admitted, now: number): boolean {
    const level = this.#levels.get(ticket.classification.level.name);
    if (level === undefined || level.config.exempt) {
      if (level !== undefined) this.#start(level, ticket, now);
      else ticket.run();
      return true;
    }
    if (level.queues === undefined) {
      if (this.#fits(level, ticket.seats)) this.#start(level, ticket, now);
      else this.#refuse(level, ticket, 'concurrency-limit');
      return ticket.started !== undefined;
    }
    if (!level.queues.enqueue(ticket, now, level.seats)) {
      this.#refuse(level, ticket, 'queue-full');
      ticket.counts.foundNoPlace(0);
      return false;
    }
    this.#wait(level, ticket, 1);
    ticket.counts.queueLength(level.queues.queues[ticket.queue]!.waiting.length);
    this.#dispatch(level, now);
    return true;
  }

  /** A request that ran is over; false where it did not run. */
  finish(ticket: Admitted, now: number): boolean {
    const level = this.#levels.get(ticket.classification.level.name);
    if (level === undefined || !level.executing.delete(ticket)) return false;
    this.#occupy(level, -ticket.seats, now);
    ticket.counts.executing(-1);
    ticket.counts.seatsExecuting(-ticket.seats);
    level.queues?.finish(ticket, now, level.seats);
    this.#dispatch(level, now);
    for (const other of this.#levels.values()) if (other !== level) this.#dispatch(other, now);
    return true;
  }

  /** A request has waited too long, or its client has gone; false where it runs already. */
  abandon(ticket: Admitted, why: 'timedOut' | 'cancelled', now: number): boolean {
    const level = this.#levels.get(ticket.classification.level.name);
    if (level?.queues?.remove(ticket) !== true) return false;
    this.#wait(level, ticket, -1);
    level.counts[why]++;
    ticket.counts.rejected('time-out');
    ticket.counts.waited((now - ticket.arrived) / 1000);
    return true;
  }

  #refuse(level: Level, ticket: Admitted, why: 'concurrency-limit' | 'queue-full'): void {
    level.counts.rejected++;
    ticket.counts.rejected(why);
  }

  #occupy(level: Level, seats: number, now: number): void {
    level.take(seats, 0);
    const { name, exempt } = level.config;
    if (!exempt) this.#metrics.seatsUsed(name, level.seatsInUse / Math.max(1, level.seats), now);
  }

  #wait(level: Level, { seats, counts }: Admitted, requests: 1 | -1): void {
    level.take(0, requests * seats);
    counts.inQueue(requests);
    counts.seatsInQueue(requests * seats);
  }

  #dispatch(level: Level, now: number): void {
    while (level.waiting > 0) {
      const ticket = level.queues?.dispatch(now, level.seats, (seats) => this.#fits(level, seats));
      if (ticket === undefined) return;
      this.#wait(level, ticket, -1);
      ticket.counts.waited((now - ticket.arrived) / 1000);
      this.#start(level, ticket, now);
    }
  }

  #start(level: Level, ticket: Admitted, now: number): void {
    ticket.started = now;
    level.executing.add(ticket);
    this.#occupy(level, ticket.seats, now);
    level.counts.dispatched++;
    ticket.counts.dispatched();
    ticket.counts.executing(1);
    ticket.counts.seatsExecuting(ticket.seats);
    ticket.run();
  }

  #fits(level: Level, seats: number): boolean {
    const wanted = level.seatsInUse + seats;
    if (wanted <= level.seats || level.seatsInUse === 0) return true;
    if (wanted > level.ceiling) return false;
    let lent = 0;
    let borrowed = 0;
    for (const other of this.#levels.values()) {
      if (other.config.exempt || other === level) continue;
      borrowed += Math.max(0, other.seatsInUse - other.seats);
      lent += Math.min(other.lendable, Math.max(0, other.seats - other.seatsInUse));
    }
    return wanted - level.seats <= lent - borrowed;
  }
}

function queuesOf({ queuing }: PriorityLevel, { levels }: FlowIndex): QueueSet<Admitted> | undefined {
  return queuing && new QueueSet({ ...queuing, queues: Math.min(queuing.queues, Math.ceil(MAX_QUEUES / levels.size)) });
}

function sameQueuing(a: PriorityLevel, b: PriorityLevel): boolean {
  return JSON.stringify(a.queuing) === JSON.stringify(b.queuing);
}
