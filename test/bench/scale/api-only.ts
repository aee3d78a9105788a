/** Lists, reads and writes in Kubernetes' largest supported cluster, without controllers or kubelets. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Rig } from '../../edge/rig/rig.ts';
import { peakLiveMemory } from '../../edge/rig/support/memory.ts';
import { ensureFilled, fill, type Sizes } from './cluster.ts';
import { type ListCase, listCases, readList } from './lists.ts';
import { type Latencies, Load } from './load.ts';
import { failures, printMemory, printP99, printTime, REQUEST_TARGET_MS } from './report.ts';

export interface ApiOptions extends Sizes {
  watches?: number;
  rate: number;
  seconds: number;
  sampleSeconds: number;
  lists: string;
  fillOnly?: boolean;
}

const LIST_TARGET_MS = 30_000;

function printLatencies(phase: string, latencies: Latencies): void {
  for (const [kind, times] of Object.entries(latencies)) printP99(`${kind}s ${phase}`, times, REQUEST_TARGET_MS);
}

async function timeLists(rig: Rig, lists: ListCase[]): Promise<void> {
  for (const list of lists) {
    try {
      const { ms, items, bytes } = await readList(rig, list);
      printTime(list.name, ms, LIST_TARGET_MS, `${items} items, ${(bytes / 1e6).toFixed(1)} MB`);
    } catch (error) {
      console.log(`${list.name}: ${error}`);
      failures.push(`${list.name}: ${error}`);
    }
  }
}

async function runLoad(rig: Rig, load: Load, lists: ListCase[], options: ApiOptions): Promise<void> {
  const { rate, seconds, watches = options.nodes } = options;
  const started = performance.now();
  await load.open(watches);
  console.log(`Requested ${watches} watches in ${Math.round((performance.now() - started) / 1000)} s`);
  printLatencies('without lists', await load.during(rate, sleep(seconds * 1000)));
  printLatencies('during lists', await load.during(rate, timeLists(rig, lists)));
  await load.close();
  console.log(`The watches received ${load.events} events`);
}

export async function measureApi(rig: Rig, options: ApiOptions): Promise<void> {
  const sizes: Sizes = { pods: options.pods, nodes: options.nodes, namespaces: options.namespaces };
  const lists = listCases(sizes).filter(({ name }) => name.includes(options.lists));
  if (lists.length === 0) throw new Error(`--lists: no list has ${JSON.stringify(options.lists)} in its name.`);
  await ensureFilled(rig, sizes, () => fill(rig, sizes));
  if (options.fillOnly) return;
  const load = new Load(rig, sizes, (message) => failures.push(message));
  const sampler = { liveMemory: () => load.suspendedFor(() => rig.liveMemory()) };
  const { peaks } = await peakLiveMemory(
    sampler,
    () => runLoad(rig, load, lists, options),
    options.sampleSeconds * 1000,
  );
  printMemory(peaks);
}
