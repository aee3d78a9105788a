import { once } from 'node:events';
import { delimiter, join } from 'node:path';
import { afterAll, expect, vi } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { type Answer, Api, connectionOf, type Sent, type Tree, until, type Watch } from '../e2e/api.ts';
import { launch, outputOf } from '../e2e/cli/run.ts';
import { configMap, definition, gizmo, gizmosOf } from '../e2e/fixtures.ts';
import { CHECKOUT } from '../runner/execute.ts';
import type { Client } from '../support/ingress.ts';
import type { StartedCluster } from '../support/local-cluster.ts';

export const CORE = '/api/v1/namespaces/kept';
const RBAC = '/apis/rbac.authorization.k8s.io/v1/namespaces/kept';
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kept/leases';
/** One collection of each shard, when there are two. */
export const COLLECTIONS = [`${CORE}/configmaps`, LEASES];

export async function create(api: Api, path: string, object: Tree): Promise<Tree> {
  const { code, json, text } = await api.post(path, object);
  expect(code, text).toBe(201);
  return json;
}

/** Writes objects of many kinds, and returns a token that may list ConfigMaps. */
export async function populate(api: Api): Promise<string> {
  const metadata = { name: 'reader' };
  await api.namespace('kept');
  await api.define(definition('Gizmo', { size: { type: 'integer' } }));
  await create(api, gizmosOf('kept'), gizmo('custom'));
  await create(api, `${CORE}/configmaps`, configMap('large', { text: 'ü✓'.repeat(150_000) }));
  await create(api, `${CORE}/configmaps`, configMap('deleted'));
  expect((await api.delete(`${CORE}/configmaps/deleted`)).code).toBe(200);
  await create(api, `${CORE}/secrets`, { metadata, data: { binary: 'AP8A/w==' } });
  await create(api, `${CORE}/services`, { metadata, spec: { clusterIP: '10.0.0.77', ports: [{ port: 80 }] } });
  await create(api, `${CORE}/events`, { metadata, involvedObject: { namespace: 'kept' } });
  await create(api, `${CORE}/serviceaccounts`, { metadata });
  const rules = [{ apiGroups: [''], resources: ['configmaps'], verbs: ['list'] }];
  await create(api, `${RBAC}/roles`, { metadata, rules });
  const subjects = [{ kind: 'ServiceAccount', name: 'reader', namespace: 'kept' }];
  await create(api, `${RBAC}/rolebindings`, { metadata, subjects, roleRef: { kind: 'Role', name: 'reader' } });
  return (await create(api, `${CORE}/serviceaccounts/reader/token`, { spec: {} })).status.token;
}

/** Every stored object of every resource that discovery lists, by resource path and uid. */
export async function dump(api: Api): Promise<Record<string, Tree>> {
  const groups: Tree[] = (await api.get('/apis')).json.groups;
  const objects: Record<string, Tree> = {};
  for (const base of ['/api/v1', ...groups.map((group) => `/apis/${group.preferredVersion.groupVersion}`)]) {
    for (const { name, verbs } of (await api.get(base)).json.resources) {
      if (!verbs.includes('watch')) continue;
      for (const item of (await api.get(`${base}/${name}`)).json.items) {
        objects[`${base}/${name} ${item.metadata.uid}`] = item;
      }
    }
  }
  return objects;
}

/** A restore gives each object a new version, and a few objects describe the cluster that holds them. */
export function restorable(objects: Record<string, Tree>): Record<string, Tree> {
  const isOwn = ({ metadata }: Tree): boolean =>
    metadata.labels?.['apiserver.kubernetes.io/identity'] !== undefined ||
    ['kubernetes', 'kube-root-ca.crt', 'extension-apiserver-authentication'].includes(metadata.name);
  return withoutVersions(Object.fromEntries(Object.entries(objects).filter(([, object]) => !isOwn(object))));
}

export function withoutVersions(objects: Record<string, Tree>): Record<string, Tree> {
  const entries = Object.entries(objects);
  return Object.fromEntries(
    entries.map(([key, object]) => [key, { ...object, metadata: { ...object.metadata, resourceVersion: '' } }]),
  );
}

export async function listClusters(system: Api): Promise<Tree[]> {
  const { items } = (await system.get(CLUSTERS_PATH)).json;
  return items.map(({ metadata, spec }: Tree) => ({ name: metadata.name, uid: metadata.uid, spec }));
}

export const scheduledSnapshots = async (system: Api, cluster: string): Promise<Tree[]> =>
  (await system.get(`${CLUSTERS_PATH}/${cluster}/snapshots`)).json.items.toSorted((a: Tree, b: Tree) =>
    a.time.localeCompare(b.time),
  );

export const containers = [{ name: 'c', image: 'i' }];

/** A Deployment, StatefulSet or, without `replicas`, a DaemonSet. */
export const workload = (name: string, replicas?: number, pod: object = {}) => ({
  metadata: { name },
  spec: {
    replicas,
    selector: { matchLabels: { name } },
    template: { metadata: { labels: { name } }, spec: { containers, ...pod } },
  },
});

/** The node hosts of all servers that this file starts find only engines that do not work. */
export function breakEngines(): void {
  vi.stubEnv('PATH', join(import.meta.dirname, 'broken-engines') + delimiter + process.env.PATH);
  afterAll(() => void vi.unstubAllEnvs());
}

export async function crash(cluster: StartedCluster): Promise<void> {
  const exited = once(cluster.child, 'exit');
  const { launcher, processes } = cluster.run();
  // Stopped first, so that it cannot restart a runtime process.
  process.kill(launcher, 'SIGSTOP');
  for (const pid of [...Object.values(processes), launcher]) process.kill(pid, 'SIGKILL');
  await exited;
}

/** Keeps the path of the kubeconfig's server, which names the cluster. */
export class ClusterApi extends Api {
  readonly #prefix: string;

  constructor(kubeconfig: string) {
    super(kubeconfig);
    const { pathname } = connectionOf(kubeconfig).server;
    this.#prefix = pathname === '/' ? '' : pathname;
  }

  override send(method: string, path: string, sent?: Sent): Promise<Answer> {
    return super.send(method, this.#prefix + path, sent);
  }

  override watch(path: string, headers?: Record<string, string>): Promise<Watch> {
    return super.watch(this.#prefix + path, headers);
  }
}

/** For the helpers that also take the rig's client. */
export const clientOf = (api: Api): Client => ({
  async json(path, { body, method = body === undefined ? 'GET' : 'POST' } = {}) {
    const { code, json, text } = await (method === 'PATCH' ? api.merge(path, body) : api.send(method, path, { body }));
    expect(code, text).toBeLessThan(300);
    return json;
  },
});

/** Runs the `gunwale` command of the project in `root` on a server's data folder, and returns its output. */
export function command({ folder }: { folder: string }, args: string[], root: string = CHECKOUT): Promise<string> {
  return outputOf(launch([process.execPath, join(root, 'src/cli/gunwale.mjs'), ...args, '--data=data'], folder));
}

const replicasPath = (shard: string): string => `/gunwale/shards/${shard}/replicas`;

/** Uses the route, because the command also notes the new ids in the data folder. */
export async function replaceReplica(api: Api, shard: string, id: number): Promise<void> {
  let last: Answer;
  const replace = async (): Promise<boolean> => {
    last = await api.post(replicasPath(shard), { replace: id });
    return last.json?.done === true;
  };
  await until(replace, `the replacement of replica ${id}`, () => last.text);
}

export async function votersOf(api: Api, shard: string): Promise<number[]> {
  const { code, json, text } = await api.get(replicasPath(shard));
  expect(code, text).toBe(200);
  return json.members.voters.toSorted((a: number, b: number) => a - b);
}
