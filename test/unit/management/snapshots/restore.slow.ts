import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { signLegacyToken } from '../../../../src/apiserver/authn/legacy-token.ts';
import { storeSuspension } from '../../../../src/management/lifecycle/runs/suspension.ts';
import { partKey } from '../../../../src/management/snapshots/restore-record.ts';
import { UPLOAD_IDLE_MS } from '../../../../src/management/snapshots/upload.ts';
import { isEncrypted } from '../../../../src/protocol/storage/encrypted-value.ts';
import {
  type Batch,
  NoSpaceError,
  STAGING_PREFIX,
  UnavailableError,
} from '../../../../src/protocol/storage/keyspace.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import type { MemoryKeyspace } from '../../../support/memory-keyspace.ts';
import { CORE, cloneStep, fileOf, hold, runStep, TestCluster } from '../../../support/snapshots.ts';

const FILE = readFileSync(`${import.meta.dirname}/testdata/v1.jsonl`);
const [HEADER, , CONFIG_MAP, WIDGET] = FILE.toString().split('\n') as [string, string, string, string];
const WITHOUT_TRAILER = FILE.subarray(0, FILE.lastIndexOf('{'));
const SYSTEM = '/api/v1/namespaces/kube-system';
const bootstrapToken = (id: string): object => ({
  metadata: { name: `bootstrap-token-${id}` },
  type: 'bootstrap.kubernetes.io/token',
});

const deployment = await memoryDeployment();
const create = (settings?: Record<string, unknown>): Promise<TestCluster> => TestCluster.create(deployment, settings);
const shardOf = ({ tenant }: TestCluster): MemoryKeyspace => deployment.storage.shards.get(tenant.ref.uid)!;
const revisionOf = async (cluster: TestCluster): Promise<number> =>
  Number((await cluster.api(`${CORE}/pods`)).metadata.resourceVersion);

afterEach(() => {
  vi.restoreAllMocks();
  deployment.storage.intercept = undefined;
});

async function populated(settings?: Record<string, unknown>): Promise<TestCluster> {
  const cluster = await create(settings);
  const metadata = { name: 'a', labels: { b: 'c' } };
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name: 'gone', uid: 'gone' }];
  await cluster.api(`${CORE}/secrets`, { metadata: { ...metadata, ownerReferences }, stringData: { a: 'b' } });
  await cluster.api(`${CORE}/services`, { metadata, spec: { type: 'NodePort', ports: [{ port: 80 }] } });
  await cluster.api(`${CORE}/events`, { metadata, involvedObject: { namespace: 'default', name: 'a' } });
  await cluster.api('/api/v1/nodes', { metadata });
  await cluster.api(`${SYSTEM}/resourcequotas`, { metadata, spec: { hard: { pods: '1' } } });
  return cluster;
}

async function addPages(cluster: TestCluster): Promise<void> {
  for (const name of 'xyz')
    await cluster.api(`${CORE}/configmaps`, { metadata: { name }, data: { a: name.repeat(600_000) } });
}

describe('save', () => {
  it('holds one revision while the cluster takes writes', async () => {
    const cluster = await create();
    await addPages(cluster);
    const before = await cluster.records();
    const response = await cluster.download();
    await cluster.api(`${CORE}/secrets`, { metadata: { name: 'late' } });
    await cluster.restore(await response.bytes());
    expect(await cluster.records()).toEqual(before);
  });

  it('ends with an error if the cluster is restored meanwhile', async () => {
    const cluster = await create();
    await addPages(cluster);
    const response = await cluster.download();
    await cluster.restore(FILE);
    await expect(cluster.upload(await response.bytes())).rejects.toThrow('restored or compacted');
  });
});

describe('restore', () => {
  it('serves the objects of a version 1 file', async () => {
    const cluster = await create();
    await cluster.restore(FILE);
    expect((await cluster.api(`${CORE}/configmaps?labelSelector=app`)).items).toMatchObject([
      { data: { text: 'grüß dich' } },
    ]);
    expect((await cluster.api('/apis/example.com/v1/widgets?fieldSelector=color=red')).items).toHaveLength(1);
    expect((await cluster.api(`${CORE}/secrets/login`)).data).toEqual({ password: 'c2FtcGxl' });
    expect(String(await cluster.save())).toContain(WIDGET);
  });

  it('rebuilds every record, event TTLs and pending work', async () => {
    const cluster = await populated();
    const [before, file] = [await cluster.records(), await cluster.save()];
    await cluster.restore(FILE);
    const items = async () => (await shardOf(cluster).work(1_000)).map(({ item }) => item);
    const owners = async () => (await items()).filter((item) => item.startsWith('check-owners:'));
    expect(await owners()).toEqual([]);
    expect(await items()).toContain('resync@0:');
    await cluster.restore(file);
    expect(await cluster.records()).toEqual(before);
    expect(await owners()).toEqual(['check-owners:/registry/secrets/default/a']);
    shardOf(cluster).advance(3_601_000);
    expect(await cluster.records('/registry/events/')).toEqual({});
  });

  it('passes the revisions that the source served later, and ends watches before any change', async () => {
    const [source, target] = [await create(), await create()];
    const file = await source.save();
    await source.restore(file);
    const start = { type: 'after', revision: await revisionOf(target) } as const;
    const watch = () => shardOf(target).watch({ prefix: '/registry/namespaces/', start }, new AbortController().signal);
    const open = await watch();
    vi.spyOn(deployment, 'now').mockReturnValue(new Date(Date.now() + 1_000));
    await target.restore(file);
    expect(Number((await target.api(CORE)).metadata.resourceVersion)).toBeGreaterThan(await revisionOf(source));
    for (const stream of [open, await watch()]) expect(await stream.next()).toMatchObject([{ type: 'compacted' }]);
  });

  it("keeps a Secret's service account token only in the cluster that signed it", async () => {
    const [source, target] = [await create(), await create()];
    const claims = { namespace: 'default', serviceAccountName: 'a', serviceAccountUid: 'u', secretName: 't' };
    const token = await signLegacyToken(await source.tenant.config(), claims);
    await source.api(`${CORE}/secrets`, {
      metadata: { name: 't', annotations: { 'kubernetes.io/service-account.name': 'a' } },
      type: 'kubernetes.io/service-account-token',
      stringData: { token, other: 'x' },
    });
    const file = await source.save();
    for (const cluster of [source, target]) await cluster.restore(file);
    expect((await source.api(`${CORE}/secrets/t`)).data).toEqual({ token: btoa(token), other: btoa('x') });
    expect((await target.api(`${CORE}/secrets/t`)).data).toEqual({ other: btoa('x') });
  });

  it("keeps the target's bootstrap tokens, and warns of another Service range", async () => {
    const [source, target] = [await create({ serviceClusterIPRange: '10.9.0.0/16' }), await create()];
    await source.api(`${SYSTEM}/secrets`, bootstrapToken('source'));
    await target.api(`${SYSTEM}/secrets`, bootstrapToken('target'));
    expect((await target.upload(await source.save())).message).toContain('10.9.0.0/16');
    await target.reconcile();
    expect((await target.api(`${SYSTEM}/secrets`)).items).toMatchObject([bootstrapToken('target')]);
  });

  it('serves the old objects, nothing, or the new ones after a crash at any call', async () => {
    const cluster = await create();
    await cluster.restore(FILE);
    const restored = await cluster.records();
    for (let crashAt = 0, crashed = true; crashed; crashAt++) {
      await cluster.api(`${CORE}/configmaps`, { metadata: { name: 'extra' } });
      const before = await cluster.records();
      await cluster.upload(FILE, 1_200);
      let calls = 0;
      deployment.storage.intercept = () => calls++ >= crashAt && Promise.reject(new Error('crash'));
      crashed = await cluster.reconcile().then(
        () => false,
        () => true,
      );
      deployment.storage.intercept = undefined;
      if ((await cluster.tenant.settings())?.state === undefined)
        expect([before, restored]).toContainEqual(await cluster.records());
      else await expect(cluster.save()).rejects.toThrow('while it is restoring');
      expect(await cluster.reconcile()).toEqual({});
      expect(await cluster.records()).toEqual(restored);
      expect(await cluster.records(STAGING_PREFIX)).toEqual({});
      expect((await cluster.tenant.settings())?.state).toBeUndefined();
    }
  });

  it.each([1, 5])('leaves a suspension in force that begins at its write %i', async (nth) => {
    const cluster = await create();
    await cluster.upload(FILE);
    const finish = await hold(deployment.storage, cluster.tenant.ref.uid, nth, () => cluster.reconcile());
    await storeSuspension(cluster, true);
    await finish!();
    expect((await cluster.tenant.settings())?.state).toBe('suspended');
    await storeSuspension(cluster, false);
    expect((await cluster.tenant.settings())?.state).toBeUndefined();
  });

  it('is not begun again by a run that another has overtaken', async () => {
    const cluster = await create();
    await cluster.upload(FILE);
    const finish = await hold(deployment.storage, cluster.tenant.ref.uid, 3, () => cluster.reconcile());
    await cluster.reconcile();
    await expect(finish!()).rejects.toThrow('another run has taken over');
    expect((await cluster.tenant.settings())?.state).toBeUndefined();
  });

  it('lets one of two restores win, and accepts a repeated part', async () => {
    const cluster = await create();
    const [first, second] = [await cluster.upload(WITHOUT_TRAILER, 1), await cluster.call('POST')];
    await expect(cluster.call('PUT', `id=${first.id}&part=0`, FILE)).rejects.toThrow('another has replaced it');
    await expect(cluster.call('PUT', `id=${second.id}&part=1`, FILE)).rejects.toThrow('expected part 0');
    const send = () => cluster.call('PUT', `id=${second.id}&part=0`, FILE);
    expect(await send()).toEqual(await send());
    await expect(cluster.call('POST')).rejects.toThrow('another restore is in progress');
    await cluster.reconcile();
    expect(await cluster.records(STAGING_PREFIX)).toEqual({});
    await cluster.call('POST');
    expect((await cluster.call('GET', `id=${second.id}`)).phase).toBe('Done');
  });
});

describe('a restore that does not commit', () => {
  let cluster: TestCluster;
  let before: Awaited<ReturnType<TestCluster['records']>>;

  beforeEach(async () => {
    cluster = await create();
    before = await cluster.records();
  });

  afterEach(async () => {
    vi.restoreAllMocks();
    vi.spyOn(deployment, 'now').mockReturnValue(new Date(Date.now() + UPLOAD_IDLE_MS));
    expect(await cluster.reconcile()).toEqual({});
    expect(await cluster.records()).toEqual(before);
    expect(await cluster.records(STAGING_PREFIX)).toEqual({});
  });

  it('stages an upload encrypted until it times out', async () => {
    await cluster.upload(WITHOUT_TRAILER);
    expect((await cluster.reconcile()).dueAt).toBeGreaterThan(Date.now());
    const { records } = await shardOf(cluster).get([partKey(0)], { type: 'linearizable' });
    expect(isEncrypted(records[0]!)).toBe(true);
  });

  it('checks the checksum on the server', async () => {
    await expect(cluster.upload(Buffer.from(String(FILE).replace('dich', 'euch')), 1)).rejects.toThrow('checksum');
  });

  it.each([
    ['Name parameter invalid', CONFIG_MAP.replace('greeting', '../../gunwale/settings/cluster')],
    ['need a namespace', CONFIG_MAP.replace('"namespace":"default",', '')],
    ['does not store', CONFIG_MAP.replace('configmaps', 'secrets')],
    ['cannot unmarshal', CONFIG_MAP.replace('"grüß dich"', '1')],
    ['metadata.uid', CONFIG_MAP.replace('"uid"', '"id"')],
    ['too large', CONFIG_MAP.replace('dich', '<'.repeat(600_000))],
    ['cannot be a custom', WIDGET.replace('example.com', 'secrets')],
    ['cannot be a custom', WIDGET.replace('example.com', 'apiregistration.k8s.io').replace('widgets', 'apiservices')],
  ])('refuses an object: %s', async (message, line) => {
    await expect(cluster.upload(fileOf([HEADER, line]))).rejects.toThrow(message);
  });

  it('reports a full database', async () => {
    const { id } = await cluster.call('POST');
    vi.spyOn(shardOf(cluster), 'propose').mockRejectedValueOnce(new NoSpaceError());
    await expect(cluster.call('PUT', `id=${id}&part=0`, FILE)).rejects.toThrow('storage limit');
  });

  it('gives up if a replica cannot advance its revision', async () => {
    const { id } = await cluster.upload(FILE);
    cluster.deployment.storage.intercept = (_uid, method, [batch]) => {
      if (method === 'propose' && (batch as Batch).operations.some(({ type }) => type === 'compact'))
        throw new UnavailableError();
    };
    await cluster.reconcile();
    cluster.deployment.storage.intercept = undefined;
    expect((await cluster.call('GET', `id=${id}`)).message).toContain('older version');
  });

  it("applies the cluster's limits", async () => {
    await cluster.tenant.updateSettings((stored) => ({ ...stored, limits: { storage: '4Mi', policySize: '1Ki' } }));
    const large = [...'abcdef'].map((name) => CONFIG_MAP.replace('greeting', name).replace('dich', name.repeat(1e6)));
    await expect(cluster.upload(fileOf([HEADER, ...large]))).rejects.toThrow('storage limit');
    await expect(cluster.upload(await cluster.save())).rejects.toThrow('policy size limit');
  });
});

it('clones objects and settings, but no credentials and nothing of an earlier attempt', async () => {
  const admission = { MutatingAdmissionWebhook: { credentials: { '*': { authorization: 'Bearer of-the-source' } } } };
  const source = await populated({
    serviceClusterIPRange: '10.9.0.0/16',
    staticTokens: 'of-the-source,a,b',
    admission,
  });
  const annotations = { 'kubernetes.io/service-account.name': 'a' };
  await source.api(`${CORE}/secrets`, {
    metadata: { name: 'legacy', annotations },
    type: 'kubernetes.io/service-account-token',
    stringData: { token: 'a' },
  });
  await source.api(`${CORE}/configmaps`, { metadata: { name: 'kube-root-ca.crt' }, data: { 'ca.crt': 'source' } });
  await source.api(`${SYSTEM}/secrets`, bootstrapToken('source'));
  const clone = await create();
  await runStep(() => cloneStep(clone, source.tenant));

  const [original, copy, config] = [await source.records(), await clone.records(), await clone.tenant.config()];
  expect(Object.keys({ ...original, ...copy }).filter((key) => original[key] !== copy[key])).toEqual([
    '/registry/configmaps/default/kube-root-ca.crt',
    '/registry/configmaps/kube-system/extension-apiserver-authentication',
    '/registry/secrets/default/legacy',
    '/registry/secrets/kube-system/bootstrap-token-source',
  ]);
  expect((await clone.api(`${CORE}/secrets/legacy`)).data).toBeUndefined();
  expect((await clone.api(`${SYSTEM}/configmaps/extension-apiserver-authentication`)).data).toMatchObject({
    'client-ca-file': config.clientCA,
  });
  expect(config.serviceClusterIPRange).toBe('10.9.0.0/16');
  expect(JSON.stringify(config)).not.toContain('of-the-source');
});

it('restores an object beyond the limit of values only for a user who may escalate', async () => {
  const cluster = await create();
  const fileWith = (items: number): Buffer => {
    const line = JSON.parse(WIDGET);
    line.object.spec = { items: Array(items).fill(1), text: '[{,'.repeat(60_000) };
    return fileOf([HEADER, JSON.stringify(line)]);
  };
  await cluster.restore(fileWith(149_900));
  await expect(cluster.upload(fileWith(150_100))).rejects.toThrow(
    'object 1 of the snapshot exceeded the limit of 150000 values (maps, lists and scalars): restoring it requires the verb "escalate"',
  );
  cluster.escalates = true;
  await cluster.restore(fileWith(150_100));
  expect(Object.values(await cluster.records()).join()).toContain(`[${'1,'.repeat(150_099)}1]`);
});
