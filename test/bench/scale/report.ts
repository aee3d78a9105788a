/** What the scale benchmark prints. */

import { MEMORY_BOUND } from '../../edge/rig/support/memory.ts';

export const REQUEST_TARGET_MS = 1_000;

/** Any of them fails the run. */
export const failures: string[] = [];

export function printTime(name: string, ms: number, target: number, detail: string): void {
  const verdict = `${ms < target ? 'under' : 'OVER'} ${target / 1000} s`;
  console.log(`${name.padEnd(34)}${ms.toFixed(0).padStart(7)} ms  ${verdict.padEnd(12)}${detail}`);
}

export function printP99(name: string, times: readonly number[], target: number): void {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number): number => Math.round(sorted[Math.ceil(share * sorted.length) - 1]!);
  printTime(`p99 of ${name}`, at(0.99), target, `${times.length} samples, median ${at(0.5)} ms, slowest ${at(1)} ms`);
}

export function printMemory(peaks: Record<string, number>): void {
  for (const [isolate, bytes] of Object.entries(peaks)) {
    console.log(`${`peak live memory of ${isolate}`.padEnd(34)}${(bytes / 1e6).toFixed(1).padStart(7)} MB`);
    if (bytes >= MEMORY_BOUND) failures.unshift(`${isolate} passed ${MEMORY_BOUND / 1e6} MB`);
  }
}
