/** What each part of a cluster uses on the rig, which runs them all on one thread. */

import { readFileSync } from 'node:fs';
import type { Rig } from '../../edge/rig/rig.ts';
import { cpuMs } from '../processes.ts';

function workerdPid(): number {
  const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim().split(' ');
  return Number(children.find((pid) => readFileSync(`/proc/${pid}/comm`, 'utf8').startsWith('workerd')));
}

export class RoleMeter {
  readonly #rig: Rig;
  readonly #tenant: string;
  readonly #startedAt = performance.now();
  readonly #pid = workerdPid();
  readonly #threadMs = cpuMs({ pids: [this.#pid] });

  private constructor(rig: Rig, tenant: string) {
    [this.#rig, this.#tenant] = [rig, tenant];
  }

  static async start(rig: Rig, tenant: string): Promise<RoleMeter> {
    await rig.resetCounts();
    return new RoleMeter(rig, tenant);
  }

  async print(): Promise<void> {
    const [total, objects] = [await this.#rig.usage(), await this.#rig.objectUsage()];
    const ms = performance.now() - this.#startedAt;
    // A deploy starts another process.
    const pid = workerdPid();
    const threadMs = cpuMs({ pids: [pid] }) - (pid === this.#pid ? this.#threadMs : 0);
    const cpu = (used: number) => ({ 'CPU s': Math.round(used / 1000), cores: Number((used / ms).toFixed(3)) });
    const rate = (count: number): number => Math.round((count * 1000) / ms);
    const own = Object.entries(objects)
      .filter(([name]) => name.startsWith(this.#tenant))
      .sort(([a], [b]) => a.localeCompare(b));
    console.log(`${Math.round(ms / 1000)} s`);
    console.table({
      'all Workers': { ...cpu(total.workerCpuMs), 'requests/s': rate(total.workerRequests) },
      ...Object.fromEntries(
        own.map(([name, used]) => [
          name.slice(this.#tenant.length + 1) || 'controllers',
          {
            ...cpu(used.objectCpuMs),
            'requests/s': rate(used.objectRequests),
            'messages/s': rate(used.objectMessages),
            'rows read/s': rate(used.rowsRead),
            'rows written/s': rate(used.rowsWritten),
          },
        ]),
      ),
      'runtime and rig': cpu(threadMs - total.workerCpuMs - total.objectCpuMs),
    });
  }
}
