/** A real kube-scheduler takes over from the built-in one and hands back, while pods keep taking and freeing devices. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { Processes } from '../../bench/processes.ts';
import { Api, pause, type Tree } from '../../e2e/api.ts';
import { BINARIES } from '../../reference/release.ts';
import { pollUntil } from '../../support/poll.ts';
import { succeeded } from '../workloads/mirror.ts';
import { allocatedTwice } from './checker.ts';
import { itemsOf, writerOf } from './compare.ts';
import { SITE_LABEL, scenarioOf } from './scenario.ts';
import { claimsOf, createSite, createStep, DRA, podsOf } from './site.ts';

const [DEVICES, PODS, ROUNDS, ROUND_MS] = [12, 16, 3, 4_000];
const PACE = { timeoutMs: 60_000, intervalMs: 50 };
const LEASE = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler';

/** Returns how many claims each scheduler has allocated. */
function checkHistory(events: readonly Tree[], changes: readonly number[]): Tree {
  const [claims, counts] = [new Map<string, Tree>(), { builtIn: 0, real: 0 }];
  for (const [i, { type, object }] of events.entries()) {
    const { name } = object.metadata;
    const isReal = changes.filter((position) => position <= i).length % 2 === 1;
    if (object.status.allocation && !claims.get(name)?.status.allocation) counts[isReal ? 'real' : 'builtIn']++;
    if (type === 'DELETED') claims.delete(name);
    else claims.set(name, object);
    const [fault] = allocatedTwice([...claims.values()]);
    if (fault !== undefined) throw new Error(`handover: ${fault} at revision ${object.metadata.resourceVersion}`);
  }
  return counts;
}

export async function handOver(kubeconfig: string, folder: string): Promise<string> {
  const api = new Api(kubeconfig);
  const { name, nodes, classes } = scenarioOf(0, false);
  const devices = Array.from({ length: DEVICES }, (_, i) => ({ name: `dev-${i}` }));
  const spec = { driver: `${name}.example.com`, pool: { name, resourceSliceCount: 1 }, allNodes: true, devices };
  await createSite(writerOf(api), { name, nodes, classes, slices: [{ metadata: { name }, spec }], rules: [] });
  const requests = [{ name: 'gpu', exactly: { deviceClassName: `${name}-any` } }];
  const template = { metadata: { name: 'gpu' }, spec: { spec: { devices: { requests } } } };
  await succeeded(api.post(`${DRA}/namespaces/${name}/resourceclaimtemplates`, template));
  const watch = await api.watch(`${claimsOf(name)}?watch=1`);

  let [created, isChurning] = [0, true];
  const podSpec = {
    nodeSelector: { [SITE_LABEL]: name },
    containers: [{ name: 'main', image: 'image' }],
    resourceClaims: [{ name: 'gpu', resourceClaimTemplateName: 'gpu' }],
  };
  const create = (): Promise<void> =>
    createStep(writerOf(api), name, { claims: [], pod: { metadata: { name: `pod-${created++}` }, spec: podSpec } });
  const bound = async (): Promise<Tree[]> => (await itemsOf(api, podsOf(name))).filter((pod) => pod.spec.nodeName);
  const replace = async ({ metadata }: Tree): Promise<void> => {
    await succeeded(api.delete(`${podsOf(name)}/${metadata.name}`, { gracePeriodSeconds: 0 }));
    await create();
  };
  await Promise.all(Array.from({ length: PODS }, create));
  const churn = (async (): Promise<void> => {
    for (; isChurning; await pause(20)) await Promise.all((await bound()).slice(0, DEVICES / 2).map(replace));
  })();

  /** The positions in the history at which the scheduler changed. */
  const changes: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    await pause(ROUND_MS);
    const real = new Processes(mkdtempSync(join(folder, 'scheduler-')));
    try {
      real.start(join(BINARIES, 'kube-scheduler'), [
        `--kubeconfig=${kubeconfig}`,
        '--secure-port=0',
        '--kube-api-qps=500',
      ]);
      await pollUntil('the lease', async () => (await api.get(LEASE)).json.spec?.holderIdentity, PACE);
      changes.push(watch.events.length);
      await pause(ROUND_MS);
    } finally {
      await real.stop();
    }
    changes.push(watch.events.length);
    await api.delete(LEASE);
  }
  await pause(ROUND_MS);
  isChurning = false;
  await churn;
  await pollUntil('every device to be in use', async () => (await bound()).length === DEVICES, PACE);
  watch.cut();
  const { builtIn, real } = checkHistory(watch.events, changes);
  if (builtIn === 0 || real === 0) throw new Error(`handover: only one scheduler has allocated (${builtIn}, ${real})`);
  return `${2 * ROUNDS} handovers: ${builtIn} allocations by the built-in scheduler, ${real} by kube-scheduler, no device twice`;
}
