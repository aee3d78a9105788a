/** Live memory of one Worker isolate on the edge rig while every cluster has a watch, writes, lists and discovery. */

import { say } from '../../../src/cli/shared/output.ts';
import { RELEASES } from '../../../src/machinery/api/releases.ts';
import { startRig } from '../../edge/rig/rig.ts';
import { MEMORY_BOUND, peakLiveMemory } from '../../edge/rig/support/memory.ts';
import { createCluster, type RigCluster } from '../../edge/rig/support/tenants.ts';
import { atMost, type Figure } from './figures.ts';
import { CONFIG_MAPS } from './fleet.ts';

const WORKER = 'worker-0';
const SAMPLE_MS = 2000;
const DISCOVERY = { accept: 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' };

export async function activeMemory(count: number, seconds: number): Promise<Figure[]> {
  const rig = await startRig({ isolates: 1, rtt: 0 });
  try {
    say(`Creating ${count} clusters on the edge rig`);
    const clusters: RigCluster[] = [];
    for (let i = 0; i < count; i++)
      clusters.push(await createCluster(rig, `c${i}`, { version: RELEASES[i % RELEASES.length] }));
    for (const cluster of clusters) {
      const watch = await cluster.fetch(`${CONFIG_MAPS}?watch=true`);
      if (!watch.ok) throw new Error(`watch of ${cluster.name}: ${await watch.text()}`);
      // It breaks when the rig stops.
      watch.text().catch(() => undefined);
    }
    const end = Date.now() + seconds * 1000;
    const work = (): Promise<number[]> => Promise.all(clusters.map((cluster) => useUntil(cluster, end)));
    const { result, peaks } = await peakLiveMemory(rig, work, SAMPLE_MS);
    const { [WORKER]: worker, ...objects } = peaks;
    return [
      atMost(`${count} active clusters: live in the Worker isolate (MB)`, worker! / 1e6, MEMORY_BOUND / 1e6),
      { name: 'live in the largest isolate of objects (MB)', value: Math.max(...Object.values(objects)) / 1e6 },
      { name: 'rounds of four requests', value: result.reduce((sum, rounds) => sum + rounds) },
    ];
  } finally {
    await rig.stop();
  }
}

async function useUntil(cluster: RigCluster, end: number): Promise<number> {
  let rounds = 0;
  do {
    const [metadata, data] = [{ name: `round-${rounds++}` }, { text: 'x'.repeat(1000) }];
    await cluster.json('/apis', { headers: DISCOVERY });
    await cluster.json(CONFIG_MAPS, { body: { metadata, data } });
    await cluster.json('/api/v1/namespaces/default/secrets', { body: { metadata, data } });
    await cluster.json(CONFIG_MAPS);
  } while (Date.now() < end);
  return rounds;
}
