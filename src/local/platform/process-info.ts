/** Reads other processes: from /proc on Linux, with PowerShell on Windows, and with `ps` elsewhere. */

import { execFile } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { ProcessStats } from '../../protocol/services/process-stats.ts';
import type { Activity } from '../process/watchdog.ts';
import { isLinux, isWindows } from './system.mjs';

export interface Invocation {
  parent: number;
  args: string[];
}

/** Each method rejects if the process has exited. */
interface ProcessReader {
  stats(pid: number): Promise<ProcessStats>;
  activity(pid: number): Promise<Activity>;
  invocation(pid: number): Promise<Invocation>;
}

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

const procReader: ProcessReader = {
  stats: fromProc,
  async activity(pid) {
    const [{ cpuSeconds }, io] = await Promise.all([
      fromProc(pid),
      readFile(`/proc/${pid}/io`, 'utf8').catch(() => ''),
    ]);
    const calls = /^syscr: (\d+)\nsyscw: (\d+)/m.exec(io);
    return { cpuSeconds, ioCalls: calls ? Number(calls[1]) + Number(calls[2]) : undefined };
  },
  async invocation(pid) {
    const parent = /^PPid:\s*(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1];
    return { parent: Number(parent), args: (await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0') };
  },
};

async function outputOf(program: string, args: string[]): Promise<string> {
  const options = { env: { ...process.env, LC_ALL: 'C' }, windowsHide: true, timeout: 15_000 };
  return (await promisify(execFile)(program, args, options)).stdout;
}

const ps = (pid: number, ...columns: string[]): Promise<string> =>
  outputOf('ps', ['-ww', ...columns.flatMap((column) => ['-o', `${column}=`]), '-p', String(pid)]);

export const psReader: ProcessReader = {
  stats: async (pid) => parsePs(await ps(pid, 'rss', 'vsz', 'time')),
  activity: (pid) => psReader.stats(pid),
  async invocation(pid) {
    const [parent, ...args] = (await ps(pid, 'ppid', 'args')).trim().split(/\s+/);
    return { parent: Number(parent), args };
  },
};

const WIN32_NUMBERS = ['ParentProcessId', 'KernelModeTime', 'UserModeTime', 'WorkingSetSize', 'VirtualSize'] as const;
const WIN32_TICKS_PER_SECOND = 1e7;

type Win32Process = Record<(typeof WIN32_NUMBERS)[number], number> & { CommandLine: string | null };

async function win32Process(pid: number): Promise<Win32Process> {
  const query = `Get-CimInstance Win32_Process -Filter 'ProcessId=${pid}' | Select-Object CommandLine,${WIN32_NUMBERS}`;
  const script = `[Console]::OutputEncoding = [Text.Encoding]::UTF8; ${query} | ConvertTo-Json`;
  return JSON.parse((await outputOf('powershell', ['-NoProfile', '-NonInteractive', '-Command', script])).trim());
}

/** Backslashes before quotes are not handled: a Windows path has no quotes. */
export const splitCommandLine = (line: string): string[] =>
  (line.match(/(?:"[^"]*"?|[^\s"])+/g) ?? []).map((word) => word.replaceAll('"', ''));

const windowsReader: ProcessReader = {
  async stats(pid) {
    const { KernelModeTime, UserModeTime, WorkingSetSize, VirtualSize } = await win32Process(pid);
    const cpuSeconds = (KernelModeTime + UserModeTime) / WIN32_TICKS_PER_SECOND;
    return { cpuSeconds, residentBytes: WorkingSetSize, virtualBytes: VirtualSize };
  },
  activity: (pid) => windowsReader.stats(pid),
  async invocation(pid) {
    const { ParentProcessId, CommandLine } = await win32Process(pid);
    return { parent: ParentProcessId, args: splitCommandLine(CommandLine ?? '') };
  },
};

export const processInfo: ProcessReader = isLinux ? procReader : isWindows ? windowsReader : psReader;
