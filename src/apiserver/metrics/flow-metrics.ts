import { Histogram, Series } from './prometheus.ts';

/** Why priority and fairness refused a request. */
type Refusal = 'queue-full' | 'concurrency-limit' | 'time-out';

/** Seats of a priority level: those that it has by its shares, the bounds that lending and borrowing set, and now. */
export interface LevelSeats {
  nominal: number;
  lower: number;
  upper: number;
  current: number;
}

const MAX_CACHED_FLOWS = 200;
const seconds = [0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30];
const seats = [1, 2, 4, 8, 16, 32, 64, 100];
const lengths = [0, 10, 25, 50, 100, 250, 500, 1000];
const shares = [0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 0.95, 0.99, 1];
const flow = ['flow_schema', 'priority_level'];
const name = (rest: string) => `apiserver_flowcontrol_${rest}`;
const gauge = (rest: string, help: string) => new Series('gauge', name(rest), help, flow);
const limit = (rest: string, help: string) => new Series('limit', name(rest), help, ['priority_level']);

/** Metrics of priority and fairness, under upstream's names and labels. */
export class FlowMetrics {
  readonly #flows = new Map<string, FlowCounts>();
  readonly #rejected = new Series('counter', name('rejected_requests_total'), 'Requests refused.', [...flow, 'reason']);
  readonly #dispatched = new Series('counter', name('dispatched_requests_total'), 'Requests let through.', flow);
  readonly #inQueue = gauge('current_inqueue_requests', 'Requests that wait.');
  readonly #seatsInQueue = gauge('current_inqueue_seats', 'Seats that waiting requests need.');
  readonly #executing = gauge('current_executing_requests', 'Requests that run.');
  readonly #seatsExecuting = gauge('current_executing_seats', 'Seats that running requests take.');
  readonly #lengths = new Histogram(
    name('request_queue_length_after_enqueue'),
    'Length of the queue that a request was put in, itself counted.',
    flow,
    lengths,
  );
  readonly #waits = new Histogram(
    name('request_wait_duration_seconds'),
    'Time that requests waited, by whether there was a place for them to wait at.',
    ['execute', ...flow],
    seconds,
  );
  readonly #runs = new Histogram(
    name('request_execution_seconds'),
    'Time that requests held their seats.',
    [...flow, 'type'],
    seconds,
  );
  readonly #estimates = new Histogram(name('work_estimated_seats'), 'Seats that requests were given.', flow, seats);
  readonly #utilization = new Histogram(
    name('priority_level_seat_utilization'),
    'Share of the seats of a level that is in use, observed every nanosecond.',
    ['phase', 'priority_level'],
    shares,
  );
  /** By level: the share of its seats in use, and the time in ms up to which that has been observed. */
  readonly #usage = new Map<string, { share: number; since: number }>();
  readonly #limits: Readonly<Record<keyof LevelSeats, Series>> = {
    current: limit('current_limit_seats', 'Seats of a level now, in this isolate.'),
    lower: limit('lower_limit_seats', 'Seats that a level never lends.'),
    nominal: limit('nominal_limit_seats', 'Seats of a level by its shares.'),
    upper: limit('upper_limit_seats', 'Most seats of a level, borrowed ones included.'),
  };

  /** The counts of a flow schema at its level. */
  of(schema: string, level: string): FlowCounts {
    const key = `${schema}\0${level}`;
    const known = this.#flows.get(key);
    if (known !== undefined) return known;
    const labels = [schema, level];
    const made: FlowCounts = {
      rejected: (reason) => this.#rejected.add([...labels, reason]),
      dispatched: this.#dispatched.cell(labels),
      inQueue: this.#inQueue.cell(labels),
      seatsInQueue: this.#seatsInQueue.cell(labels),
      executing: this.#executing.cell(labels),
      seatsExecuting: this.#seatsExecuting.cell(labels),
      queueLength: this.#lengths.cell(labels),
      waited: this.#waits.cell(['true', ...labels]),
      foundNoPlace: this.#waits.cell(['false', ...labels]),
      ran: this.#runs.cell([...labels, 'regular']),
      watchBegan: this.#runs.cell([...labels, 'watch']),
      estimated: this.#estimates.cell(labels),
    };
    if (this.#flows.size >= MAX_CACHED_FLOWS) this.#flows.clear();
    this.#flows.set(key, made);
    return made;
  }

  /** Notes how many seats a level has. */
  limits(level: string, limits: LevelSeats): void {
    for (const [kind, series] of Object.entries(this.#limits)) series.set([level], limits[kind as keyof LevelSeats]);
  }

  /** Notes the share of a level's seats that is in use from now on. */
  seatsUsed(level: string, share: number, now: number): void {
    const last = this.#usage.get(level) ?? { share, since: now };
    const nanoseconds = Math.round((now - last.since) * 1e6);
    if (nanoseconds > 0) this.#utilization.observe(['executing', level], last.share, nanoseconds);
    this.#usage.set(level, { share, since: Math.max(now, last.since) });
  }

  levelRemoved(level: string): void {
    this.#usage.delete(level);
  }

  /** Observes the time since each level's last change. */
  advance(now: number): void {
    for (const [level, { share }] of this.#usage) this.seatsUsed(level, share, now);
  }

  families(): (Series | Histogram)[] {
    return [
      this.#executing,
      this.#seatsExecuting,
      this.#inQueue,
      this.#seatsInQueue,
      this.#limits.current,
      this.#dispatched,
      this.#limits.lower,
      this.#limits.nominal,
      this.#utilization,
      this.#rejected,
      this.#runs,
      this.#lengths,
      this.#waits,
      this.#limits.upper,
      this.#estimates,
    ];
  }
}

/** What is counted of one flow schema; each takes the amount or the observation, in seats, requests or seconds. */
export interface FlowCounts {
  rejected(reason: Refusal): void;
  dispatched(amount?: number): void;
  inQueue(amount: number): void;
  seatsInQueue(amount: number): void;
  executing(amount: number): void;
  seatsExecuting(amount: number): void;
  queueLength(length: number): void;
  waited(seconds: number): void;
  /** No queue had a place for it. */
  foundNoPlace(seconds: number): void;
  ran(seconds: number): void;
  watchBegan(seconds: number): void;
  estimated(seats: number): void;
}
