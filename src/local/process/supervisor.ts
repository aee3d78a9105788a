import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { OWN_SESSION } from '../platform/children.ts';
import { processInfo } from '../platform/process-info.ts';
import type { Transport } from '../transport/transport.ts';
import { watchClock } from './clock-watch.ts';
import { ProcessLog } from './log.ts';
import { storageWarning } from './storage-warning.ts';
import { CHECK_MS, Watchdog, type Watched } from './watchdog.ts';

/** A workerd process to keep running. */
export interface ProcessSpec {
  role: string;
  binary: string;
  args: string[];
  /** Names in the transport. */
  listeners: string[];
  transport: Transport;
  /** Receives its output; the file of the start before is kept beside it as `.1`. */
  logFile: string;
  /** See {@link ProcessLog}. */
  marker?: string | undefined;
  onLines?: ((lines: string) => void) | undefined;
  /** Without it, a hang is not noticed. */
  probe?: Watched['probe'] | undefined;
}

/** Told when the set of running processes changes: `pids` by role. */
export type OnChange = (pids: Map<string, number>) => void;

const FIRST_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 5000;
/** A process that lived this long resets its backoff. */
const STABLE_MS = 10_000;
/** workerd waits on SIGTERM for open streams to end; after this it is killed. */
const STOP_GRACE_MS = 1000;
/** How workerd ends when its heap is full or it fails by itself. */
const CRASHES: readonly string[] = ['SIGABRT', 'SIGTRAP', 'SIGILL', 'SIGSEGV'];

interface Slot {
  spec: ProcessSpec;
  child: ChildProcess | undefined;
  backoffMs: number;
  timer: NodeJS.Timeout | undefined;
}

/** Keeps a set of processes running, restarting with back-off each that hangs or ends by itself. */
export class Supervisor {
  readonly #slots: Slot[];
  readonly #say: (line: string) => void;
  readonly #onChange: OnChange;
  readonly #warnOfStorage: (lines: string) => void;
  #unwatchClock: (() => void) | undefined;
  #stopping = false;

  constructor(specs: ProcessSpec[], say: (line: string) => void, onChange: OnChange) {
    this.#slots = specs.map((spec) => ({ spec, child: undefined, backoffMs: FIRST_BACKOFF_MS, timer: undefined }));
    this.#say = say;
    this.#warnOfStorage = storageWarning(say);
    this.#onChange = onChange;
  }

  /** Starts every process. */
  start(): void {
    for (const slot of this.#slots) this.#launch(slot);
    // A Worker has no monotonic clock, so its caches, rate limits and timeouts would wait for the old time to return.
    this.#unwatchClock = watchClock((ms) => {
      this.#say(`The clock stepped back by ${Math.round(ms / 1000)} s, so the server restarts.`);
      for (const slot of this.#slots) if (slot.child !== undefined) void end(slot);
    });
  }

  /** Ends every process: SIGTERM, a short grace, SIGKILL. Resolves when all are gone. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#unwatchClock?.();
    await Promise.all(this.#slots.map((slot) => end(slot)));
  }

  #launch(slot: Slot): void {
    const { spec } = slot;
    for (const name of spec.listeners) spec.transport.reset(name);
    const log = new ProcessLog(spec.logFile, spec.marker);
    log.onLines = (lines) => {
      this.#warnOfStorage(lines);
      spec.onLines?.(lines);
    };
    const child = spawnWorkerd(spec);
    for (const stream of [child.stdout, child.stderr]) log.read(stream!);
    slot.child = child;
    const startedAt = performance.now();
    let hang: string | undefined;
    const unwatch = watch(child, spec, (seconds) => {
      hang = `did not respond during ${Math.round(seconds)} s of CPU time and was killed`;
      child.kill('SIGKILL');
    });
    let ended = false;
    const onEnd = (reason: string) => {
      if (ended) return;
      ended = true;
      unwatch();
      slot.child = undefined;
      this.#report();
      if (this.#stopping) return;
      const lines = hang === undefined ? log.lastLines() : [];
      const details = lines.length > 0 ? `; its last words:\n  ${lines.join('\n  ')}` : '';
      const blames = hang !== undefined || CRASHES.includes(reason);
      const outcome = hang ?? `ended (${reason})`;
      this.#relaunch(slot, outcome, details + (blames ? adviceOn(log.cluster) : ''), performance.now() - startedAt);
    };
    child.on('error', (error) => onEnd(error.message));
    // After its last output.
    child.on('close', (code, signal) => onEnd(signal ?? `exit code ${code}`));
    this.#report();
  }

  #relaunch(slot: Slot, outcome: string, details: string, livedMs: number): void {
    if (livedMs > STABLE_MS) slot.backoffMs = FIRST_BACKOFF_MS;
    this.#say(`${slot.spec.role} ${outcome}, starting it again in ${slot.backoffMs} ms${details}`);
    slot.timer = setTimeout(() => this.#launch(slot), slot.backoffMs);
    slot.backoffMs = Math.min(slot.backoffMs * 2, MAX_BACKOFF_MS);
  }

  #report(): void {
    const running = this.#slots.filter((slot) => slot.child?.pid !== undefined);
    this.#onChange(new Map(running.map((slot) => [slot.spec.role, slot.child!.pid!])));
  }
}

function spawnWorkerd({ binary, args, transport }: ProcessSpec): ChildProcess {
  const child = spawn(binary, [...args, '--control-fd=3'], {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    ...OWN_SESSION,
  });
  createInterface(child.stdio[3] as Readable).on('line', (line) => {
    const { event, socket, port }: { event: string; socket: string; port: number } = JSON.parse(line);
    if (event === 'listen') transport.setPort?.(socket, port);
  });
  return child;
}

async function end(slot: Slot): Promise<void> {
  clearTimeout(slot.timer);
  const { child } = slot;
  if (!child) return;
  const gone = new Promise((resolve) => child.once('close', resolve));
  child.kill('SIGTERM');
  const kill = setTimeout(() => child.kill('SIGKILL'), STOP_GRACE_MS);
  await gone;
  clearTimeout(kill);
}

/** Returns a function that ends the watch. */
function watch(child: ChildProcess, { probe }: ProcessSpec, onHang: (seconds: number) => void): () => void {
  if (probe === undefined) return () => undefined;
  const watchdog = new Watchdog({ probe, activity: () => processInfo.activity(child.pid!) });
  const timer = setInterval(async () => {
    const seconds = await watchdog.check();
    if (seconds !== undefined) onHang(seconds);
  }, CHECK_MS);
  return () => clearInterval(timer);
}

function adviceOn(cluster: string): string {
  if (cluster === '') return '';
  const named = `\nIt was running cluster "${cluster}".`;
  if (cluster === 'system') return named;
  return `${named} If this repeats, run "gunwale cluster suspend ${cluster}", or start the server with --suspend ${cluster}.`;
}
