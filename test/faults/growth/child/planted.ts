/** A target with known costs, for the test of the detector. The path names the cost, and the body is the input. */
import { serve } from './serve.ts';

function longPhase(cpuMs: number): void {
  const start = process.cpuUsage();
  for (let used = 0; used < cpuMs * 1000;) {
    const { user, system } = process.cpuUsage(start);
    used = user + system;
  }
}

function endlessPhase(): never {
  for (;;) process.cpuUsage();
}

const costs: Record<string, (items: string[]) => unknown> = {
  linear: (items) => new Set(items),
  garbage: (items) => items.map((item) => item.padEnd(4_000, item).toUpperCase().length),
  quadraticTime: (items) => items.filter((item, i) => items.indexOf(item) < i),
  quadraticMemory: (items) => items.map(() => items.slice()),
  hang: (items) => /^(\w+,?)*!$/.test(items.join()),
  phases: ([cpuMs]) => [longPhase(Number(cpuMs)), endlessPhase()],
};

serve({
  prepare:
    ({ path = '', body }) =>
    async () => ({ status: costs[path]!(String(body).split(',')) === undefined ? 500 : 200 }),
  reset: async () => undefined,
});
