/** Measures the local processes for `/metrics`. A Worker cannot see its own memory or CPU time. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import type { ProcessStats } from '../protocol/stats.ts';
import type { Activity } from './watchdog.ts';

/** Linux's USER_HZ. */
const TICKS_PER_SECOND = 100;

async function fromProc(pid: number): Promise<ProcessStats> {
  const [stat, status, files] = await Promise.all([
    readFile(`/proc/${pid}/stat`, 'utf8'),
    readFile(`/proc/${pid}/status`, 'utf8'),
    readdir(`/proc/${pid}/fd`),
  ]);
  const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 14);
  // regex-dynamic: the field is one of the names below.
  const bytes = (field: string) => 1024 * Number(new RegExp(`^${field}:\\s*(\\d+)`, 'm').exec(status)?.[1] ?? 0);
  return {
    cpuSeconds: (Number(user) + Number(system)) / TICKS_PER_SECOND,
    residentBytes: bytes('VmRSS'),
    virtualBytes: bytes('VmSize'),
    openFiles: files.length,
  };
}

/** Parses `RSS VSZ [[DAYS-]HOURS:]MINUTES:SECONDS`. */
export function parsePs(line: string): ProcessStats {
  const [resident, virtual, ...time] = line
    .trim()
    .split(/[\s:-]+/)
    .map(Number);
  const [seconds = 0, minutes = 0, hours = 0, days = 0] = time.reverse();
  const cpuSeconds = seconds + 60 * (minutes + 60 * (hours + 24 * days));
  return { cpuSeconds, residentBytes: 1024 * resident!, virtualBytes: 1024 * virtual! };
}

async function fromPs(pid: number): Promise<ProcessStats> {
  const args = ['-o', 'rss=', '-o', 'vsz=', '-o', 'time=', '-p', String(pid)];
  return parsePs((await promisify(execFile)('ps', args, { env: { ...process.env, LC_ALL: 'C' } })).stdout);
}

const measureProcess = process.platform === 'linux' ? fromProc : fromPs;

/** Rejects if the process has exited. */
export async function activityOf(pid: number): Promise<Activity> {
  const [{ cpuSeconds }, io] = await Promise.all([
    measureProcess(pid),
    readFile(`/proc/${pid}/io`, 'utf8').catch(() => ''),
  ]);
  // regex-dynamic: the field is one of the names below.
  const count = (field: string): number => Number(new RegExp(`^${field}: (\\d+)`, 'm').exec(io)?.[1] ?? 0);
  return { cpuSeconds, ioCalls: count('syscr') + count('syscw') };
}

/** Sums over the launcher and its children. CPU time does not fall when a child restarts. */
export class ProcessMeter {
  children: readonly number[] = [];
  readonly #measure: (pid: number) => Promise<ProcessStats>;
  readonly #counted = new Map<number, number>();
  #cpuSeconds = 0;

  constructor(measure: (pid: number) => Promise<ProcessStats> = measureProcess) {
    this.#measure = measure;
  }

  async read(): Promise<ProcessStats> {
    for (const pid of this.#counted.keys())
      if (pid !== process.pid && !this.children.includes(pid)) this.#counted.delete(pid);
    // A child may exit at any time.
    const children = this.children.map((pid) => this.#sample(pid).catch(() => undefined));
    const all = await Promise.all([this.#sample(process.pid), ...children]);
    const sum = (field: keyof ProcessStats) => all.reduce((total, stats) => total + (stats?.[field] ?? 0), 0);
    return {
      cpuSeconds: this.#cpuSeconds,
      residentBytes: sum('residentBytes'),
      virtualBytes: sum('virtualBytes'),
      openFiles: sum('openFiles') || undefined,
    };
  }

  async #sample(pid: number): Promise<ProcessStats> {
    const stats = await this.#measure(pid);
    const growth = stats.cpuSeconds - (this.#counted.get(pid) ?? 0);
    if (growth > 0) {
      this.#cpuSeconds += growth;
      this.#counted.set(pid, stats.cpuSeconds);
    }
    return stats;
  }
}

/** Serves the `PROCESS_STATS` binding on a Unix socket. */
export async function openProcessStats(socket: string): Promise<{ meter: ProcessMeter; close(): void }> {
  const meter = new ProcessMeter();
  const server = createServer((_, response) => {
    response.setHeader('Connection', 'close');
    meter.read().then(
      (stats) => response.end(JSON.stringify(stats)),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });
  await once(server.listen(socket), 'listening');
  return { meter, close: () => server.close().closeAllConnections() };
}
