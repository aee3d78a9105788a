/** Runs the steps of different items side by side, so that neither a slow item nor a busy controller holds up others. */
import { COUNTED_MS } from './congestion.ts';

/** Steps that make progress, and whose writes share commits. Beyond these, each controller may always have one. */
const MAX_BUSY = 32;
/** A step that has waited this long for one call, as for a webhook, gives up its place. */
export const STALL_MS = 500;
/** Of busy and stalled steps together, which hold memory. */
const MAX_PER_QUEUE = 48;
const MAX_STEPS = 128;

export interface Job {
  queue: string;
  /** It starts only when no step is busy, and nothing starts while it is. */
  alone: boolean;
  /** Calls `progress` whenever a call ends. Never rejects. */
  run(progress: () => void): Promise<void>;
  /** Called if it has to wait for stalled steps. */
  blocked(): void;
}

interface Step {
  job: Job;
  batch: number;
  startedAt: number;
  activeAt: number;
}

interface Hooks {
  now(): number;
  mayStart(): boolean;
  /** See `Congestion.stepLimitOf`. */
  limitOf(queue: string): number;
  ended(isLate: boolean): void;
}

export class StepPool {
  readonly #hooks: Hooks;
  readonly #steps = new Map<Step, Promise<void>>();
  /** By queue, with the next job last. */
  #pending = new Map<string, { job: Job; rank: number }[]>();
  #batch = 0;
  #activity = 0;

  /** `ended` learns whether the step was one of an earlier batch. */
  constructor(hooks: Hooks) {
    this.#hooks = hooks;
  }

  get size(): number {
    return this.#steps.size;
  }

  /** Whether the latest batch has nothing more to do. */
  get isDone(): boolean {
    const isRunning = [...this.#steps.keys()].some(({ batch }) => batch === this.#batch);
    return !isRunning && (this.#pending.size === 0 || !this.#hooks.mayStart());
  }

  /** Whether jobs of the latest batch have yet to start. */
  get hasPending(): boolean {
    return this.#pending.size > 0;
  }

  /** Whether a step of any batch is running and has not stalled. */
  get isBusy(): boolean {
    return [...this.#steps.keys()].some((step) => !this.#isStalled(step));
  }

  /** Rises whenever a step starts or makes progress. */
  get activity(): number {
    return this.#activity;
  }

  get ended(): Promise<unknown> {
    return Promise.all(this.#steps.values());
  }

  /** Starts the jobs in their order. */
  start(jobs: readonly Job[]): void {
    const ranked = jobs.map((job, index) => ({ job, rank: job.alone ? index - jobs.length : index }));
    this.#pending = Map.groupBy(
      ranked.sort((a, b) => b.rank - a.rank),
      ({ job }) => job.queue,
    );
    this.#fill();
  }

  /** Ends a batch. Its steps continue, and the jobs that have not started are dropped. */
  close(): void {
    const steps = [...this.#steps.keys()];
    for (const [queue, pending] of this.#pending)
      if (steps.some((step) => step.job.queue === queue && this.#isStalled(step)))
        for (const { job } of pending) job.blocked();
    this.#pending = new Map();
    this.#batch++;
  }

  #isStalled({ activeAt }: Step): boolean {
    return this.#hooks.now() - activeAt >= STALL_MS;
  }

  #fill(): void {
    for (let job = this.#take(); job !== undefined; job = this.#take()) {
      const now = this.#hooks.now();
      const step: Step = { job, batch: this.#batch, startedAt: now, activeAt: now };
      this.#activity++;
      const running = job.run(() => {
        this.#activity++;
        step.activeAt = this.#hooks.now();
      });
      this.#steps.set(
        step,
        running.then(() => {
          this.#steps.delete(step);
          this.#fill();
          this.#hooks.ended(step.batch !== this.#batch);
        }),
      );
    }
  }

  #take(): Job | undefined {
    if (this.#pending.size === 0 || !this.#hooks.mayStart()) return undefined;
    const steps = [...this.#steps.keys()];
    const busy = steps.filter((step) => !this.#isStalled(step));
    if (busy.some(({ job }) => job.alone)) return undefined;
    const heads = [...this.#pending.values()].map((pending) => pending.at(-1)!).sort((a, b) => a.rank - b.rank);
    const now = this.#hooks.now();
    const next = heads.find(({ job: { queue } }) => {
      const own = steps.filter(({ job }) => job.queue === queue);
      if (own.length === 0) return true;
      if (own.filter(({ startedAt }) => now - startedAt < COUNTED_MS).length >= this.#hooks.limitOf(queue))
        return false;
      return busy.length < MAX_BUSY && own.length < MAX_PER_QUEUE && steps.length < MAX_STEPS;
    })?.job;
    if (next === undefined || (next.alone && busy.length > 0)) return undefined;
    const pending = this.#pending.get(next.queue)!;
    pending.pop();
    if (pending.length === 0) this.#pending.delete(next.queue);
    return next;
  }
}
