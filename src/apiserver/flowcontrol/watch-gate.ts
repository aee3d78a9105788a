/** Lets a bounded number of an isolate's watches run at once, and a bounded number wait for that. */
import { elapsedSince } from '../../util/elapsed.ts';
import type { Account } from '../../util/fair-shares.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import { SharedSeats } from '../../util/shared-seats.ts';

/** After this time a watch stops counting as running: it is slow, or the runtime has cancelled it. */
const LAPSE_MS = 5_000;
const MAX_WAIT_MS = 20_000;

/** The names under which `SharedSeats` counts a client. */
export interface Applicant {
  account: Account;
  holder: string;
  group: string;
}

export interface Turn {
  /** Undefined if the watch may run at once. False if it is rejected. */
  admitted: Promise<boolean> | undefined;
  /** Call it when the watch has passed, or its client has left. Idempotent. */
  end(): void;
}

interface Entry extends Applicant {
  /** When it began to wait, or to run. */
  since: number;
  release: (() => void) | undefined;
  decide?: (isAdmitted: boolean) => void;
}

type Queues = Map<string, Set<Entry>>;

const classOf = ({ holder, account }: Applicant): string => JSON.stringify([holder, account[0]]);
const clientOf = ({ holder, account }: Applicant): string => JSON.stringify([holder, account]);

function enqueue(queues: Queues, name: string, entry: Entry): void {
  queues.set(name, (queues.get(name) ?? new Set<Entry>()).add(entry));
}

function dequeue(queues: Queues, name: string, entry: Entry): void {
  const queue = queues.get(name);
  if (queue?.delete(entry) && queue.size === 0) queues.delete(name);
}

export class WatchGate {
  readonly #runningSeats: SharedSeats;
  readonly #waitingSeats: SharedSeats;
  /** The oldest first. */
  readonly #running = new Set<Entry>();
  /** One for each class of a cluster's clients, so that none waits behind another. They take turns. */
  readonly #queues: Queues = new Map();
  /** The same watches by client. One that draws on the reserve passes those before it in its class. */
  readonly #byClient: Queues = new Map();

  constructor(most: { running: number; waiting: number }) {
    this.#runningSeats = new SharedSeats(most.running, most.running / 2);
    this.#waitingSeats = new SharedSeats(most.waiting);
  }

  /** Call it in the watch's request. */
  enter(applicant: Applicant): Turn {
    this.#expire();
    const entry: Entry = { ...applicant, since: Date.now(), release: undefined };
    const admitted = this.#tryRun(entry) ? undefined : this.#wait(entry);
    return { admitted, end: () => this.#leave(entry) };
  }

  #tryRun(entry: Entry): boolean {
    const release = this.#runningSeats.takeFor(entry.account, entry.holder, entry.group);
    if (release === undefined) return false;
    this.#remove(entry);
    Object.assign(entry, { since: Date.now(), release });
    this.#running.add(entry);
    return true;
  }

  #wait(entry: Entry): Promise<boolean> {
    entry.release = this.#waitingSeats.takeFor(entry.account, entry.holder, entry.group);
    if (entry.release === undefined) return Promise.resolve(false);
    const { promise, resolve } = settledElsewhere<boolean>();
    entry.decide = resolve;
    enqueue(this.#queues, classOf(entry), entry);
    enqueue(this.#byClient, clientOf(entry), entry);
    const timer = setInterval(() => this.#expire(), LAPSE_MS);
    return promise.finally(() => clearInterval(timer));
  }

  #leave(entry: Entry): void {
    const wasRunning = this.#running.has(entry);
    this.#remove(entry);
    entry.decide?.(false);
    if (!wasRunning) return;
    this.#admit();
    const [next] = this.#byClient.get(clientOf(entry)) ?? [];
    if (next !== undefined && this.#tryRun(next)) next.decide?.(true);
  }

  #remove(entry: Entry): void {
    entry.release?.();
    entry.release = undefined;
    this.#running.delete(entry);
    dequeue(this.#queues, classOf(entry), entry);
    dequeue(this.#byClient, clientOf(entry), entry);
  }

  #admit(): void {
    // A queue that is served moves to the end, where this loop meets it again.
    for (const [name, queue] of this.#queues) {
      const [first] = queue;
      if (!this.#tryRun(first!)) continue;
      first!.decide?.(true);
      if (this.#queues.delete(name)) this.#queues.set(name, queue);
    }
  }

  #expire(): void {
    const expireIn = (entries: Set<Entry>, ms: number): void => {
      for (const entry of entries) {
        if (elapsedSince(entry.since) < ms) return;
        this.#leave(entry);
      }
    };
    for (const queue of this.#queues.values()) expireIn(queue, MAX_WAIT_MS);
    expireIn(this.#running, LAPSE_MS);
  }
}
