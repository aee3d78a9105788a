/** Nothing of one cluster has an effect in another. Each check also expects the effect in the cluster itself. */
import { decodeJwt } from 'jose';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CLUSTERS_PATH, type ClusterSpec } from '../../src/apiserver/tenants/cluster-resource.ts';
import { valuesOf } from '../e2e/monitoring/series.ts';
import { AGGREGATED, type Backend, settingsFor, startBackend } from './isolation/backend.ts';
import { clientCertificate, marksIn, populate, Subject, serviceAccountToken, WIDGETS } from './isolation/subject.ts';
import type { FetchOptions } from './rig/platform/index.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';
import { createCluster, deleteCluster, systemOf, updateCluster } from './rig/support/tenants.ts';

const CREDENTIALS = [
  'kubeconfig',
  'static token',
  'webhook token',
  'OIDC token',
  'service account token',
  'certificate',
] as const;

let rig: Rig;
let backend: Backend;
/** Of every cluster so far, the deleted one included. */
const credentials = new Map<Subject, Record<(typeof CREDENTIALS)[number], FetchOptions>>();
const continueTokens = new Map<Subject, string>();
/** The clusters that the current group checks. */
let subjects: Subject[] = [];

const nextMark = (): string => `tenantmark${credentials.size}`;
const nextSettings = () => settingsFor(backend, nextMark());
const asJane = ({ mark }: Subject): FetchOptions => ({ token: `static-${mark}` });
/** How often a cluster has listed pod templates: a different number for each. */
const listsOf = ({ mark }: Subject): number => Number(mark.at(-1)) + 1;

async function enroll(name: string, token: string): Promise<Subject> {
  const subject = new Subject(rig, name, nextMark(), token);
  expect(await subject.status(`${CORE}/secrets/same`), 'only a clone starts with objects').toBe(
    name === 'clone' ? 200 : 404,
  );
  await populate(subject);
  const issued = await systemOf(rig).json<{ token: string }>(`${CLUSTERS_PATH}/${name}/kubeconfig`, {
    body: { user: 'jane' },
  });
  credentials.set(subject, {
    kubeconfig: { token: issued.token },
    'static token': asJane(subject),
    'webhook token': { token: `webhook-${subject.mark}` },
    'OIDC token': { token: await backend.idToken(subject.mark) },
    'service account token': { token: await serviceAccountToken(subject) },
    certificate: { token: null, cf: await clientCertificate(subject) },
  });
  for (let i = 0; i < listsOf(subject); i++) await subject.text(`${CORE}/podtemplates`);
  return subject;
}

async function create(name: string, spec: ClusterSpec = {}): Promise<Subject> {
  const egress = { allow: [`127.0.0.1:${backend.port}`] };
  return enroll(name, (await createCluster(rig, name, { ...spec, egress, settings: nextSettings() })).token);
}

async function firstClusters(): Promise<Subject[]> {
  const initial = await enroll('default', rig.adminToken);
  await updateCluster(rig, 'system', { settings: nextSettings() });
  return [initial, await enroll('system', rig.operatorToken), await create('alpha'), await create('beta')];
}

/** Runs with the isolate's caches full of the source and of the deleted cluster. */
async function derivedClusters(): Promise<Subject[]> {
  await deleteCluster(rig, 'beta');
  return [
    subjects.find(({ name }) => name === 'alpha')!,
    await create('clone', { from: 'alpha' }),
    await create('beta'),
  ];
}

/** Tries something of every cluster in each cluster under test. Own cases go first, to fill the caches. */
async function expectOnlyOwn(
  own: number,
  foreign: number,
  attempt: (at: Subject, of: Subject) => Promise<number>,
): Promise<void> {
  for (const at of subjects) expect(await attempt(at, at), at.name).toBe(own);
  const pairs = subjects.flatMap((at) => [...credentials.keys()].filter((of) => of !== at).map((of) => ({ at, of })));
  await Promise.all(
    pairs.map(async ({ at, of }) =>
      expect(await attempt(at, of), `${of.name} (${of.mark}) in ${at.name}`).toBe(foreign),
    ),
  );
}

const owners = new Map<unknown, string>();
/** Expects that no other cluster has ever had the value. */
function expectUnique({ mark }: Subject, value: unknown): void {
  expect(value).toBeTruthy();
  expect(owners.get(value) ?? mark, String(value)).toBe(mark);
  owners.set(value, mark);
}

async function readUntil({ body }: Response, end: string): Promise<string> {
  let text = '';
  for await (const chunk of body!) {
    text += Buffer.from(chunk).toString();
    if (text.includes(end)) return text;
  }
  throw new Error(`The watch ended early: ${text}`);
}

beforeAll(async () => {
  backend = await startBackend();
  const settings = { ...nextSettings(), flags: { mark: nextMark() } };
  rig = await startRig({
    placement: { replicas: 1, locations: ['wnam'] },
    regions: ['wnam'],
    settings,
  });
});
afterAll(async () => {
  await rig?.stop();
  backend?.close();
});

describe.each([
  ['two tenants, default and system', firstClusters],
  ['a clone, its source and a reused name', derivedClusters],
])('%s', (_, start) => {
  beforeAll(async () => {
    subjects = await start();
    for (const at of subjects) {
      const { metadata } = await at.json<{ metadata: { continue: string } }>(`${CORE}/configmaps?limit=1`);
      continueTokens.set(at, metadata.continue);
    }
  });

  it.each(CREDENTIALS)('the %s authenticates only in its cluster', (kind) =>
    expectOnlyOwn(200, 401, (at, of) => at.status('/api', credentials.get(of)![kind])),
  );

  it("tenants accept neither the operator's token nor default's, and cannot manage replicas or clusters", async () => {
    const replicas = '/gunwale/shards/main/replicas';
    for (const at of subjects) {
      const isOperators = at.name === 'default' || at.name === 'system';
      expect(await at.status('/api', { token: rig.operatorToken })).toBe(isOperators ? 200 : 401);
      expect(await at.status('/api', { token: rig.adminToken })).toBe(at.name === 'default' ? 200 : 401);
      expect(await at.status(replicas, { token: rig.operatorToken })).toBe(200);
      expect(await at.status(replicas)).toBe(isOperators ? 200 : 403);
      expect(await at.status(CLUSTERS_PATH)).toBe(at.name === 'system' ? 200 : 404);
    }
  });

  it.each([
    `${CORE}/configmaps/same`,
    `${CORE}/configmaps`,
    `${CORE}/configmaps?resourceVersion=0`,
    `${CORE}/secrets`,
    WIDGETS,
    '/apis/example.com/v1',
    '/openapi/v2',
    '/openapi/v3/apis/example.com/v1',
  ])('concurrent reads of %s show only their cluster', async (path) => {
    const texts = await Promise.all(subjects.map((at) => at.text(path)));
    expect(texts.map(marksIn)).toEqual(subjects.map(({ mark }) => [mark]));
  });

  it('concurrent patches start from the record of their cluster', async () => {
    const patch = { method: 'PATCH', body: { data: { patched: nextMark().toUpperCase() } } };
    const texts = await Promise.all(subjects.map((at) => at.text(`${CORE}/configmaps/same`, patch)));
    expect(texts.map(marksIn)).toEqual(subjects.map(({ mark }) => [mark]));
  });

  it('a continue token works only in its cluster', () =>
    expectOnlyOwn(200, 400, (at, of) => at.status(`${CORE}/configmaps?continue=${continueTokens.get(of)}`)));

  it('equal watches get only the events of their cluster', async () => {
    const query = 'watch=1&sendInitialEvents=false&resourceVersionMatch=NotOlderThan';
    // A second watch of a collection shares the stream of the first.
    const watchers = [...subjects, ...subjects];
    const watches = await Promise.all(watchers.map((at) => at.fetch(`${CORE}/configmaps?${query}`)));
    for (const step of ['first-event', 'last-event'])
      for (const at of subjects)
        await at.apply(`${CORE}/configmaps`, 'ConfigMap', 'same', { data: { mark: at.mark, step } });
    const texts = await Promise.all(watches.map((watch) => readUntil(watch, 'last-event')));
    expect(texts.map(marksIn)).toEqual(watchers.map(({ mark }) => [mark]));
  });

  it('RBAC grants only in its cluster', () =>
    expectOnlyOwn(404, 403, (at, of) => at.status(`${CORE}/pods/${of.mark}`, asJane(at))));

  it('a cached decision of the authorization webhook holds only in its cluster', () =>
    expectOnlyOwn(200, 403, (at, of) => at.status(`/api/v1/namespaces/webhook-${of.mark}/pods`, asJane(at))));

  it('a cached decision of the image policy holds only in its cluster', () =>
    expectOnlyOwn(201, 403, (at, of) =>
      at.status(`${CORE}/pods?dryRun=All`, {
        body: named('same', { spec: { containers: [{ name: 'c', image: of.mark }] } }),
      }),
    ));

  it('a CRD schema validates only in its cluster', () =>
    expectOnlyOwn(200, 422, (at, of) => at.status(`${WIDGETS}/same`, { method: 'PATCH', body: { owner: of.mark } })));

  it('the event rate limit counts only its cluster', async () => {
    const namespace = `events-${credentials.size}`;
    const body = { metadata: { generateName: 'e' }, involvedObject: { namespace } };
    for (const at of subjects) await at.apply('/api/v1/namespaces', 'Namespace', namespace);
    for (const at of subjects) {
      const record = () => at.status(`/api/v1/namespaces/${namespace}/events`, { body });
      expect(await record()).toBe(201);
      await expect.poll(record).toBe(429);
    }
  });

  it('control loops act only in their cluster', async () => {
    const path = '/api/v1/namespaces/doomed';
    for (const at of subjects) await at.apply('/api/v1/namespaces', 'Namespace', 'doomed');
    for (const at of subjects) await at.apply(`${path}/configmaps`, 'ConfigMap', 'same');
    for (const at of subjects) {
      expect(await at.status(`${path}/configmaps/same`)).toBe(200);
      await at.text(path, { method: 'DELETE' });
      await expect.poll(() => at.status(path)).toBe(404);
    }
  });

  it('each has its own issuer, signing keys and published CAs', async () => {
    const issuers = new Set<string>();
    for (const at of subjects) {
      const found = await at.json<{ issuer: string; jwks_uri: string }>('/.well-known/openid-configuration');
      expect(decodeJwt(await serviceAccountToken(at)).iss).toBe(found.issuer);
      if (at.name !== 'default') expect(found.jwks_uri).toBe(`${rig.url}/clusters/${at.name}/openid/v1/jwks`);
      issuers.add(found.issuer);
      for (const { n, x } of (await at.json<{ keys: JsonWebKey[] }>('/openid/v1/jwks')).keys) expectUnique(at, n ?? x);
      const { data } = await at.json<{ data: Record<string, string> }>(
        '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication',
      );
      for (const key of ['client-ca-file', 'requestheader-client-ca-file'])
        for (const certificate of data[key]!.match(/MII[^-]+/g)!) expectUnique(at, certificate);
    }
    expect(issuers.size).toBe(subjects.length);
  });

  it("an aggregated server sees each cluster's own certificate, and no cluster prefix", async () => {
    for (const at of subjects) {
      const path = `${AGGREGATED}/things/${at.mark}`;
      await at.status(path);
      expectUnique(at, backend.calls.findLast((call) => call.path === path)?.certificate);
    }
  });

  it('connections to a webhook are reused, but not by another tenant', () => {
    for (const at of subjects.filter(({ name }) => name !== 'system')) {
      const sockets = backend.calls.filter(({ caller }) => caller === at.mark).map(({ socket }) => socket);
      expect(new Set(sockets).size).toBeLessThan(sockets.length);
      for (const socket of sockets) expectUnique(at, socket);
    }
  });

  it("only default shows the deployment's flags", async () => {
    for (const at of subjects) expect(marksIn(await at.text('/flagz'))).toEqual(at.name === 'default' ? [at.mark] : []);
  });

  it('metrics count only their cluster', async () => {
    for (const at of subjects) {
      const series = /^apiserver_request_total(?=.*"podtemplates")(?=.*"LIST").* (\d+)$/m;
      const text = await at.text('/metrics');
      expect(Number(series.exec(text)?.[1]), at.name).toBe(listsOf(at));
      expect(Math.max(...valuesOf(text, 'workqueue_adds_total')), at.name).toBeGreaterThan(0);
    }
    const count = async (at: Subject) =>
      valuesOf(await at.text('/metrics'), 'apiserver_storage_objects', 'podtemplates')[0]!;
    const [first, ...others] = await Promise.all(subjects.map(count));
    const template = { spec: { containers: [{ name: 'a', image: 'a' }] } };
    await subjects[0]!.text(`${CORE}/podtemplates`, { body: { metadata: { generateName: 'a' }, template } });
    expect(await Promise.all(subjects.map(count))).toEqual([first! + 1, ...others]);
  });

  it("audit events reach only their cluster's webhook", async () => {
    const id = ({ mark }: Subject): string => `audited-${credentials.size}-${mark}`;
    const received = ({ mark }: Subject): string =>
      backend.calls
        .flatMap(
          ({ path, caller, body }) => (path === '/audit' && caller === mark && body.match(/audited-[\w-]+/g)) || [],
        )
        .join();
    await Promise.all(subjects.map((at) => at.text('/api', { ...asJane(at), headers: { 'audit-id': id(at) } })));
    for (const at of subjects) await expect.poll(() => received(at)).toContain(id(at));
    for (const of of credentials.keys()) expect(marksIn(received(of))).toEqual([of.mark]);
  });
});
