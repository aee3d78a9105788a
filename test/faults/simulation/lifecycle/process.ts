import { MembershipError } from '../../../../src/keyspace/admin/members.ts';
import { StatusError } from '../../../../src/machinery/status/status.ts';
import {
  CompactedError,
  FutureRevisionError,
  NoSpaceError,
  OutcomeUnknownError,
  OverloadedError,
  UnavailableError,
} from '../../../../src/protocol/storage/keyspace.ts';
import { type Installation, Worker } from './worker.ts';

const TRANSIENT = [
  UnavailableError,
  OutcomeUnknownError,
  OverloadedError,
  NoSpaceError,
  CompactedError,
  FutureRevisionError,
  MembershipError,
];
const TRANSIENT_CODES = [409, 410, 429, 503];
const RETRY_MS = 1_000;

/** Runs again from its start after a crash, and after an error that may pass. */
export type Task = (worker: Worker) => Promise<void>;

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export const hasCode = (error: unknown, ...codes: number[]): boolean =>
  error instanceof StatusError && codes.includes(error.status.code);

/** For `catch`: throws what trying again cannot help. */
export function ifTransient(error: unknown): undefined {
  if (!TRANSIENT.some((type) => error instanceof type) && !hasCode(error, ...TRANSIENT_CODES)) throw error;
}

/** A Worker through all its isolates. */
export class Process {
  readonly name: string;
  /** Why a task last failed. */
  lastError: unknown;
  readonly #installation: Installation;
  readonly #tasks = new Set<Task>();
  #worker: Worker;

  constructor(name: string, installation: Installation) {
    this.name = name;
    this.#installation = installation;
    this.#worker = new Worker(name, installation);
  }

  get busy(): boolean {
    return this.#tasks.size > 0;
  }

  run(task: Task): void {
    this.#tasks.add(task);
    this.#start(task, 0);
  }

  /** The isolate dies right after it has sent so many more messages. */
  crashAfter(messages: number, what: string): void {
    const { site } = this.#installation;
    const worker = this.#worker;
    worker.fuse = messages;
    worker.onFuse = () => {
      if (site.network.calm.size > 0) return;
      site.count(what);
      site.world.tell(() => `${this.name}: dies`);
      worker.actor().alive = false;
      this.#worker = new Worker(this.name, this.#installation);
      for (const task of this.#tasks) this.#start(task, site.world.between(0, RETRY_MS));
    };
  }

  #start(task: Task, afterMs: number): void {
    const { world } = this.#installation.site;
    const worker = this.#worker;
    const retry = (error: unknown): void => {
      ifTransient(error);
      this.lastError = error;
      world.tell(() => `${this.name}: ${String(error)}`);
      if (worker === this.#worker) this.#start(task, world.between(0, RETRY_MS));
    };
    world.after(afterMs, worker.actor(), () => {
      task(worker)
        .then(() => worker === this.#worker && this.#tasks.delete(task), retry)
        .catch((error) => world.fail(error));
    });
  }
}
