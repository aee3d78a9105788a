import { beforeEach, expect, test } from 'vitest';
import { servedApis } from '../../../src/apiserver/config/served-apis.ts';
import type { Outbound } from '../../../src/apiserver/outbound/index.ts';
import { decodeStored } from '../../../src/machinery/codec/stored.ts';
import { NS } from './objects.ts';
import { type Call, Cluster } from './support.ts';

const MIGRATIONS = '/apis/storagemigration.k8s.io/v1/storageversionmigrations';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const DEFINITION = `${DEFINITIONS}/widgets.example.com`;
const WIDGETS = '/apis/example.com/v1/namespaces/default/widgets';
const SUCCEEDED = ['Running False Migration completed', 'Succeeded True Migration completed'];

let cluster: Cluster;
beforeEach(async () => {
  cluster = await Cluster.make('all', undefined, { kubernetesVersion: '1.37', serverCA: '' });
});

const versions = (stored: string) =>
  ['v1', 'v2'].map((name) => ({
    name,
    served: true,
    storage: name === stored,
    schema: { openAPIV3Schema: { type: 'object' } },
  }));
const storeIn = (version: string) => cluster.api.mergePatch(DEFINITION, { spec: { versions: versions(version) } });

/** Stores them in v1, and then makes v2 the storage version. */
async function createWidgets(count: number): Promise<void> {
  const names = { plural: 'widgets', kind: 'Widget' };
  const spec = { group: 'example.com', scope: 'Namespaced', names, versions: versions('v1') };
  await cluster.api.create(DEFINITIONS, { metadata: { name: 'widgets.example.com' }, spec });
  for (let i = 0; i < count; i++) {
    const metadata = { name: `${String(i).padStart(3, '0')}-${'w'.repeat(200)}` };
    await cluster.api.create(WIDGETS, { apiVersion: 'example.com/v1', kind: 'Widget', metadata });
  }
  await storeIn('v2');
}

const migrate = (name: string, resource = 'widgets', group = 'example.com') =>
  cluster.api.create(MIGRATIONS, { metadata: { name }, spec: { resource: { group, resource } } });

const conditionsOf = async (name: string): Promise<string[]> =>
  ((await cluster.find(`${MIGRATIONS}/${name}`)).status?.conditions ?? []).map(
    ({ type, status, message }: Record<string, string>) => `${type} ${status} ${message}`,
  );

async function definitionState(): Promise<unknown[]> {
  const { storedVersions, conditions } = (await cluster.find(DEFINITION)).status;
  const { status, message } = conditions.find(({ type }: { type: string }) => type === 'StorageMigrating');
  return [storedVersions.join(), status, message];
}

async function storedIn(version: string): Promise<number> {
  const consistency = { type: 'linearizable' } as const;
  const { records } = await cluster.keyspace.list({ prefix: '/registry/', limit: 0, consistency });
  return records.filter((record) => decodeStored(record).apiVersion === `example.com/${version}`).length;
}

const isRewrite = ({ method, path }: Call): boolean => method === 'PATCH' && path.includes('/widgets/');

/** Responds to the patches of widgets whose name starts with `prefix` with an error, until the result is called. */
function refuse(prefix: string, code: number): () => void {
  const { api } = cluster.connection;
  let attempts = 0;
  cluster.connection.api = async (request) =>
    request.method === 'PATCH' && request.url.includes(`/widgets/${prefix}`)
      ? Response.json({ message: `refusal ${++attempts}` }, { status: code })
      : api(request);
  return () => {
    cluster.connection.api = api;
  };
}

test('every custom resource is stored in the new version, and the old one leaves the definition', async () => {
  await createWidgets(80);
  expect(await storedIn('v1')).toBe(80);
  await migrate('m');
  await cluster.idle(1_000);
  expect([await storedIn('v2'), cluster.calls.filter(isRewrite).length]).toEqual([80, 80]);
  expect(await conditionsOf('m')).toEqual(SUCCEEDED);
  expect((await cluster.find(`${MIGRATIONS}/m`)).status.resourceVersion).toMatch(/^[1-9]\d*$/);
  const message = 'The migration has succeeded and the stored versions have been updated';
  expect(await definitionState()).toEqual(['v2', 'False', message]);
  expect(cluster.notes).toEqual([]);
});

test('built-in objects that are stored in the current form are not written', async () => {
  const before = await cluster.find(`${NS}/configmaps/kube-root-ca.crt`);
  await migrate('namespaced', 'configmaps', '');
  await migrate('privileged', 'clusterrolebindings', 'rbac.authorization.k8s.io');
  await cluster.idle(1_000);
  expect([await conditionsOf('namespaced'), await conditionsOf('privileged')]).toEqual([SUCCEEDED, SUCCEEDED]);
  expect(cluster.calls.map(({ path }) => path)).toContain(`${NS}/configmaps/kube-root-ca.crt`);
  expect(await cluster.find(`${NS}/configmaps/kube-root-ca.crt`)).toEqual(before);
});

test.each([
  ['hibernation', () => cluster.evict(), 30],
  ['the loss of its notes', () => cluster.loseNotes(), 80],
])('a transient error is retried with backoff, and the migration continues after %s', async (_, interrupt, patches) => {
  await createWidgets(80);
  const relent = refuse('050', 503);
  await migrate('m');
  await cluster.settle();
  const remaining = '30/80 objects not yet migrated; transient error: refusal 1';
  expect(await conditionsOf('m')).toEqual([`Running True The migration is running, ${remaining}`]);
  expect(await definitionState()).toEqual(['v1,v2', 'True', 'Migration m is running']);
  relent();
  interrupt();
  cluster.calls.length = 0;
  await cluster.idle(10_000);
  expect([await storedIn('v2'), cluster.calls.filter(isRewrite).length]).toEqual([80, patches]);
  expect(await conditionsOf('m')).toEqual(SUCCEEDED);
});

test('a rejected patch fails the migration, and the definition keeps its stored versions', async () => {
  await createWidgets(3);
  refuse('001', 403);
  await migrate('m');
  await cluster.idle(1_000);
  expect(await conditionsOf('m')).toEqual([
    SUCCEEDED[0],
    'Failed True 2/3 not yet migrated. migration encountered unhandled error: refusal 1',
  ]);
  expect(await definitionState()).toEqual(['v1,v2', 'False', 'The migration has failed']);
});

test('migrations of one resource take turns, and one that the definition outran keeps the stored versions', async () => {
  await createWidgets(2);
  const relent = refuse('001', 503);
  await migrate('z-first');
  await cluster.pass(1_000);
  await migrate('a-second');
  await cluster.settle();
  expect(await conditionsOf('a-second')).toEqual([]);
  await cluster.api.delete(`${MIGRATIONS}/z-first`, {});
  await cluster.settle();
  expect(await definitionState()).toEqual(['v1,v2', 'True', 'Migration a-second is running']);
  await storeIn('v1');
  relent();
  await cluster.idle(10_000);
  expect(await conditionsOf('a-second')).toEqual(SUCCEEDED);
  expect(await definitionState()).toEqual(['v1,v2', 'False', expect.stringContaining('generation mismatch')]);
});

test('a resource may appear within a minute, and must support updates', async () => {
  await migrate('late');
  await migrate('unknown', 'nothings');
  await migrate('virtual', 'tokenreviews', 'authentication.k8s.io');
  await cluster.settle();
  await cluster.pass(50_000);
  expect(await conditionsOf('unknown')).toEqual(['Running True The migration is running']);
  await createWidgets(1);
  await cluster.idle(10_000);
  expect(await conditionsOf('late')).toEqual(SUCCEEDED);
  expect((await conditionsOf('unknown'))[1]).toBe('Failed True resource does not exist in discovery');
  expect((await conditionsOf('virtual'))[1]).toBe(
    'Failed True resource "authentication.k8s.io/v1, Resource=tokenreviews" does not support discovery operations: [update patch list]',
  );
});

test('a migration waits while its loop is off, and leaves no work after a rollback', async () => {
  await createWidgets(1);
  await cluster.restart({ controlLoops: ['namespace'] });
  await migrate('m');
  await cluster.idle(1_000);
  expect(await conditionsOf('m')).toEqual([]);
  cluster.intercept = (call) => (call.path.includes('customresourcedefinitions') ? 'not now' : undefined);
  await cluster.restart({ controlLoops: 'all' });
  expect(await cluster.work()).toContain('garbage-collector storage-version-migrator@0:example.com/widgets');
  await cluster.restart({ kubernetesVersion: '1.36' });
  await cluster.idle(10_000);
  cluster.intercept = undefined;
  await cluster.restart({ kubernetesVersion: '1.37' });
  await cluster.idle(1_000);
  expect(await conditionsOf('m')).toEqual(SUCCEEDED);
});

test("an aggregated server's objects are listed page by page and patched", async () => {
  const patched: string[] = [];
  const outbound: Outbound = async (request) => {
    const { pathname, searchParams } = new URL(request.url);
    if (request.method === 'PATCH') patched.push(pathname);
    const resources = [{ name: 'widgets', kind: 'Widget', namespaced: true, verbs: ['list', 'patch', 'update'] }];
    if (!pathname.endsWith('/widgets')) return Response.json({ resources });
    const name = searchParams.get('continue') ?? 'a';
    const items = [{ metadata: { namespace: 'default', name, resourceVersion: '5' } }];
    return Response.json({ metadata: { resourceVersion: '7', continue: name === 'a' ? 'b' : '' }, items });
  };
  const serviceRoutes = { 'default/widgets': 'widgets.example:443' };
  cluster = await Cluster.make('all', outbound, { kubernetesVersion: '1.37', serverCA: '', serviceRoutes });
  const service = { namespace: 'default', name: 'widgets' };
  await cluster.api.create('/apis/apiregistration.k8s.io/v1/apiservices', {
    metadata: { name: 'v1.example.com' },
    spec: {
      group: 'example.com',
      version: 'v1',
      service,
      insecureSkipTLSVerify: true,
      groupPriorityMinimum: 1,
      versionPriority: 1,
    },
  });
  await cluster.settle();
  await migrate('m');
  await cluster.settle();
  await cluster.pass(1_000);
  expect(patched).toEqual([`${WIDGETS}/a`, `${WIDGETS}/b`]);
  expect(await conditionsOf('m')).toEqual(SUCCEEDED);
  expect((await cluster.find(`${MIGRATIONS}/m`)).status.resourceVersion).toBe('7');
});

test("every built-in resource can be migrated, with the server's own objects", async () => {
  const rows = [...servedApis(cluster.connection.config).values()].flatMap((version) => [...version.values()]);
  const stored = new Map(
    rows.filter(({ verbs }) => verbs.has('patch')).map((row) => [`${row.resource}.${row.group || 'core'}`, row]),
  );
  for (const [name, { resource, group }] of stored) await migrate(name, resource, group);
  await cluster.idle(10_000);
  const results = await Promise.all([...stored.keys()].map(async (name) => [name, await conditionsOf(name)]));
  expect(results).toEqual([...stored.keys()].map((name) => [name, SUCCEEDED]));
});
