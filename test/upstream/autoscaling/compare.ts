/** Compares the statuses and events of autoscalers with the reference's, first without metrics APIs and then with them. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Processes } from '../../bench/processes.ts';
import { startReference } from '../../bench/reference.ts';
import { Api, pause, type Tree } from '../../e2e/api.ts';
import { Tally } from '../../faults/tally.ts';
import { BINARIES } from '../../reference/release.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { awaitAccount, createAutoscaler, createTarget, HPAS, register, serve } from './fixtures.ts';
import { METRICS_APIS, respond, SCENARIOS } from './scenarios.ts';

/** Longer than the autoscaler's period. */
const QUIET_MS = 20_000;
const GIVE_UP_MS = 60_000;

/** Sorted lines for each autoscaler. */
async function stateOf(api: Api): Promise<Map<string, string[]>> {
  const events: Tree[] = (await api.get('/api/v1/namespaces/default/events')).json.items;
  // Upstream lists the autoscalers of an overlap in random order.
  const ordered = (line: string): string =>
    line.replace(/\[(default\/[^\]]+)\]/, (_, names) => names.split(' ').sort());
  const entries = ((await api.get(HPAS)).json.items as Tree[]).map(({ metadata, status }): [string, string[]] => {
    const { conditions = [], lastScaleTime, ...rest } = status;
    const own = events.filter(({ involvedObject }) => involvedObject.uid === metadata.uid);
    // Which warnings come before the first metrics or an overlap depends on timing.
    const reported = own.filter(
      ({ type, message }) => type === 'Normal' || !/unable to handle|multiple HPAs/.test(message),
    );
    const lines = [
      `${JSON.stringify(rest)}, scaled: ${lastScaleTime !== undefined}`,
      ...conditions.map(
        (one: Tree, index: number) => `${index} ${one.type} ${one.status} ${one.reason}: ${one.message}`,
      ),
      ...(metadata.name.startsWith('shared') ? [] : reported).map((one) => `${one.type} ${one.reason}: ${one.message}`),
    ];
    return [metadata.name, [...new Set(lines.map(ordered))].sort()];
  });
  return new Map(entries);
}

async function compare(title: string, apis: Api[], tally: Tally): Promise<void> {
  let [states, changed] = [[] as Map<string, string[]>[], Date.now()];
  for (const deadline = changed + GIVE_UP_MS; Date.now() < Math.min(changed + QUIET_MS, deadline); await pause(1_000)) {
    const next = await Promise.all(apis.map(stateOf));
    if (JSON.stringify(next.map((one) => [...one])) !== JSON.stringify(states.map((one) => [...one])))
      changed = Date.now();
    states = next;
  }
  for (const name of Object.keys(SCENARIOS)) {
    const [ours = [], theirs = []] = states.map((state) => state.get(name));
    tally.verify(`${name}, ${title}`, [
      ...(theirs.length > 1 ? [] : ['the reference has no conditions']),
      ...ours.filter((line) => !theirs.includes(line)).map((line) => `only here: ${line}`),
      ...theirs.filter((line) => !ours.includes(line)).map((line) => `only in the reference: ${line}`),
    ]);
  }
}

const tally = new Tally();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-autoscaler-'));
mkdirSync(join(folder, 'reference'));
const [cluster, reference] = await Promise.all([
  startLocalCluster(['--workload-controllers']),
  startReference(join(folder, 'reference'), 'token', 1),
]);
const manager = new Processes(folder);
try {
  manager.start(join(BINARIES, 'kube-controller-manager'), [
    `--kubeconfig=${reference.kubeconfig}`,
    '--controllers=serviceaccount,replicaset,horizontalpodautoscaling',
    '--secure-port=0',
    '--leader-elect=false',
    '--kube-api-qps=300',
  ]);
  const apis = [cluster.run().kubeconfig, reference.kubeconfig].map((file) => new Api(file));
  const scenarios = Object.entries(SCENARIOS);
  for (const api of apis) await awaitAccount(api);
  await Promise.all(
    apis.flatMap((api) =>
      scenarios.map(async ([name, { replicas, podSpec, spec }]) => {
        if (replicas !== undefined) await createTarget(api, name, replicas, podSpec);
        if (name !== 'shared-too') await createAutoscaler(api, name, spec);
      }),
    ),
  );
  for (const api of apis) await createAutoscaler(api, 'shared-too', SCENARIOS['shared-too']!.spec);
  await compare('without metrics', apis, tally);
  const port = await serve(join(folder, 'pki'), respond);
  for (const api of apis) for (const groupVersion of METRICS_APIS) await register(api, groupVersion, port);
  await compare('with metrics', apis, tally);
  const state = await stateOf(apis[1]!);
  const unread = ['up', 'pods', 'external'].filter((name) => !state.get(name)!.join().includes('ValidMetricFound'));
  tally.verify('the reference has read all three APIs', unread);
} finally {
  await Promise.all([manager.stop(), reference.stop(), cluster.stop()]);
  cluster.remove();
  rmSync(folder, { recursive: true });
}
tally.end();
