/** The deployments from which cases start. Each is built once through the API, and its disks are copied for every case. */
import type { ClusterSpec } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { now, simulate, sleep } from './clock.ts';
import type { Code } from './code.ts';
import type { Objects } from './history.ts';
import { CLUSTERS, type Keys, type Reply, Site } from './site.ts';
import { copyDisks, type Disks } from './storage.ts';
import { adminTokens, Subject } from './subject.ts';

/** The specs of cluster `a`. */
export const SHAPES = {
  plain: { replicas: 1, locations: ['wnam'] },
  events: { replicas: 1, locations: ['wnam'], shards: ['events'] },
  leases: { replicas: 3, locations: ['wnam'], shards: ['leases'] },
} satisfies Record<string, ClusterSpec>;
export type Shape = keyof typeof SHAPES;

export interface Fixture {
  time: number;
  disks: Disks;
  keys: Keys;
  snapshots: { file: string; objects: Objects }[];
  /** The number of ClusterRoles of a new cluster. */
  roles: number;
}

const COUNTS = { configmaps: 3, secrets: 6, leases: 15, events: 6 };
const START = Date.UTC(2030, 0, 1);
/** Long enough for the replicas to go to sleep. */
const IDLE_MS = 10_000;

/** Any two of these sets share some keys, with other values, and each has keys that the other lacks. */
function objectsOf(value: string, offset: number): Objects {
  const keys = Object.entries(COUNTS).flatMap(([resource, count]) =>
    Array.from({ length: (count * 4) / 3 }, (_, i) => `${resource}/o${String(i).padStart(2, '0')}`).filter(
      (_, i) => i % 4 !== offset,
    ),
  );
  return new Map(keys.map((key) => [key, value]));
}

export const INITIAL: Record<'a' | 'source', Objects> = { a: objectsOf('initial', 0), source: objectsOf('cloned', 1) };
const SAVED = [objectsOf('saved-0', 2), objectsOf('saved-1', 3)];

export const manifest = (name: string, spec: ClusterSpec): object => ({
  apiVersion: 'tenancy.gunwale.dev/v1',
  kind: 'Cluster',
  metadata: { name },
  spec,
});

async function bodyOf(request: Promise<Reply>): Promise<Reply['body']> {
  const { status, body } = await request;
  if (status >= 300) throw new Error(`building a fixture: ${status} ${body.message}`);
  return body;
}

async function create(site: Site, name: string, spec: ClusterSpec): Promise<Subject> {
  const body = manifest(name, { ...spec, settings: { staticTokens: adminTokens(name) } });
  await bodyOf(site.request('POST', CLUSTERS, { body }));
  const deadline = now() + 60_000;
  do await sleep(100);
  while (!site.isAtRest && now() < deadline);
  return new Subject(site, name, name, new Map());
}

async function fill(subject: Subject, objects: Objects): Promise<void> {
  const before = await subject.read();
  for (const key of before.keys()) if (!objects.has(key)) await bodyOf(subject.send('DELETE', key, undefined));
  for (const [key, value] of objects) await bodyOf(subject.send(before.has(key) ? 'PATCH' : 'POST', key, value));
}

async function buildBase(code: Code): Promise<Fixture> {
  const rootKey = code.isolates.clients.generateRootKey();
  const keys = { rootKey, operatorToken: await code.isolates.clients.operatorToken(rootKey) };
  const site = new Site(code, new Map(), keys);
  const source = await create(site, 'source', SHAPES.plain);
  const snapshots: Fixture['snapshots'] = [];
  for (const objects of SAVED) {
    await fill(source, objects);
    snapshots.push({ objects, file: await bodyOf(site.request('GET', `${CLUSTERS}/source/snapshot`)) });
  }
  await fill(source, INITIAL.source);
  const roles = await countRoles(site, source);
  await sleep(IDLE_MS);
  return { time: now(), disks: site.disks, keys, snapshots, roles };
}

export async function countRoles(site: Site, { name, token }: Subject): Promise<number> {
  const path = `/clusters/${name}/apis/rbac.authorization.k8s.io/v1/clusterroles?limit=1`;
  const { body } = await site.request('GET', path, { token });
  return (body.items?.length ?? 0) + (body.metadata?.remainingItemCount ?? 0);
}

async function addCluster(code: Code, base: Fixture, shape: Shape): Promise<Fixture> {
  const site = new Site(code, copyDisks(base.disks), base.keys);
  await fill(await create(site, 'a', SHAPES[shape]), INITIAL.a);
  await sleep(IDLE_MS);
  return { ...base, time: now(), disks: site.disks };
}

const fixtures = new Map<string, Fixture>();

/** Every fixture has cluster `source`. With a shape, it also has `a`. */
export async function fixtureOf(code: Code, shape: Shape | undefined): Promise<Fixture> {
  const key = `${code.name} ${shape}`;
  if (fixtures.has(key)) return fixtures.get(key)!;
  const base = shape && (await fixtureOf(code, undefined));
  const fixture = await (base === undefined
    ? simulate(START, 1, () => buildBase(code))
    : simulate(base.time, 2, () => addCluster(code, base, shape!)));
  fixtures.set(key, fixture);
  return fixture;
}
