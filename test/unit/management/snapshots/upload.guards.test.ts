import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  OWNER_ANNOTATION,
  OWNER_LABEL,
  SUSPENDED_BY_ANNOTATION,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { MAX_TYPED_DEPTH } from '../../../../src/machinery/codec/decoder.ts';
import { startRun } from '../../../../src/management/lifecycle/runs/supersession.ts';
import { ENCRYPTION_KEY } from '../../../../src/management/operation-state.ts';
import { type Entry, lineOf } from '../../../../src/management/snapshots/entries.ts';
import { formatFor, MAX_LINE_BYTES } from '../../../../src/management/snapshots/format.ts';
import { markRestore, restoreMarker } from '../../../../src/management/snapshots/marker.ts';
import { ObjectReader } from '../../../../src/management/snapshots/reader.ts';
import { finishRestore } from '../../../../src/management/snapshots/restore.ts';
import { UPLOAD_IDLE_MS } from '../../../../src/management/snapshots/upload.ts';
import { commitTo, PART_MEMORY } from '../../../../src/management/snapshots/writer.ts';
import { type Batch, STAGING_PREFIX, UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { fileOf, hold, TestCluster } from '../../../support/snapshots.ts';
import { useTinyPages } from '../../../support/tiny-pages.ts';
import { bareCluster, beginOtherOperation, entry, limitStorage, namesIn, store, storeObject } from '../bare-cluster.ts';
import { autoscaler, blockersOf, change } from '../versions/support.ts';

const deployment = await memoryDeployment();
const { storage } = deployment;

function file(entries: (Entry | string)[], given: object = {}, name = 'source'): Buffer {
  const settings = { serviceClusterIPRange: '10.96.0.0/12', ...given };
  const header = { ...formatFor(given), cluster: name, createdAt: '2026-01-01T00:00:00Z', revision: 2 ** 49, settings };
  const lines = entries.map((each) => (typeof each === 'string' ? each : String(lineOf(each))));
  return fileOf([JSON.stringify(header), ...lines]);
}

const configMap = (name: string, bytes = 0): Entry =>
  entry(`v1/configmaps/${name}`, { data: { a: 'a'.repeat(bytes) } });
const bootstrapToken = (name: string): Entry =>
  entry(`v1/secrets/${name}`, { type: 'bootstrap.kubernetes.io/token' }, { namespace: 'kube-system' });
const custom = (apiVersion: string, resource: string, spec?: unknown): string =>
  JSON.stringify({
    resource,
    definition: { generation: 1, selectableFields: [] },
    object: { apiVersion, kind: 'Widget', metadata: { name: 'a', uid: 'a' }, spec },
  });
const refusal = (code: number, cause: string): object => ({
  status: { code, message: expect.stringContaining(cause) },
});

const NEW = configMap('new');
const FILE = file([NEW]);
const LARGE = file([...'abc'].map((name) => configMap(name, 1_000)));

let cluster: TestCluster;

beforeEach(async () => {
  cluster = await bareCluster(deployment);
  await store(cluster, configMap('old'));
});

afterEach(() => {
  vi.restoreAllMocks();
  storage.intercept = undefined;
});

async function expectRefusal(work: Promise<unknown>, code: number, cause: string): Promise<void> {
  await expect(work).rejects.toMatchObject(refusal(code, cause));
  await cluster.reconcile();
  expect(await namesIn(cluster)).toEqual(['old']);
}

async function expectAbort(id: string, cause: string): Promise<void> {
  await cluster.reconcile();
  storage.intercept = undefined;
  expect(await cluster.call('GET', `id=${id}`)).toMatchObject({
    phase: 'Aborted',
    message: expect.stringContaining(cause),
  });
  expect([await namesIn(cluster), await namesIn(cluster, STAGING_PREFIX)]).toEqual([['old'], []]);
}

describe('an upload is refused', () => {
  it('for system, a suspended cluster, a protected one, and one in another operation', async () => {
    await expectRefusal(new TestCluster(deployment, deployment.system).call('POST'), 400, 'system cannot be restored');
    cluster.cluster.spec = { suspended: true };
    await expectRefusal(cluster.upload(FILE), 409, 'the cluster is suspended');
    cluster.cluster.spec = {};
    await storeObject(cluster, { spec: { deletionProtection: true } });
    await expectRefusal(cluster.upload(FILE), 403, 'deletion protection');
    await storeObject(cluster);
    await beginOtherOperation(cluster);
    await expectRefusal(cluster.upload(FILE), 409, 'rotation of the data key is in progress');
  });

  it('beyond the daily limit, and so is a download', async () => {
    cluster.cluster.spec.limits = { snapshotsPerDay: 1 };
    await cluster.save();
    await expectRefusal(cluster.save(), 403, '1 snapshot downloads a day');
    for (const _ of [1, 2, 3, 4]) await cluster.call('POST');
    await expectRefusal(cluster.call('POST'), 403, 'allows 4 restores');
  });

  it('if the file is damaged, or of a later format', async () => {
    const edited = (from: string, to: string): Buffer => Buffer.from(String(FILE).replace(from, to));
    await expectRefusal(cluster.upload(edited('"new"', '"now"')), 400, 'checksum does not match');
    await expectRefusal(cluster.upload(Buffer.concat([FILE, FILE])), 400, 'data follows its checksum');
    await expectRefusal(cluster.upload(edited('"version":1', '"version":9')), 400, 'format version 9');
    const { id } = await cluster.call('POST');
    const send = (bytes: number) => cluster.call('PUT', `id=${id}&part=0`, Buffer.alloc(bytes, 'a'));
    await expectRefusal(send(MAX_LINE_BYTES), 400, 'a line is too long');
    await expectRefusal(send(MAX_LINE_BYTES + 1), 413, 'limit is');
  });

  it("if an object would not be stored as the API's own", async () => {
    const line = String(lineOf(NEW));
    const lines = {
      'need a namespace': line.replace('"namespace":"default",', ''),
      'does not store': line.replace('configmaps', 'secrets'),
      'cannot unmarshal': line.replace('"a":""', '"a":1'),
      'resource is missing or invalid': custom('example.com/v1', '../../gunwale'),
      'secrets/v1 widgets cannot be a custom': custom('secrets/v1', 'widgets'),
      'bootstrap tokens cannot': bootstrapToken('a'),
      'too large': line.replace('"a":""', `"a":"${'<'.repeat(600_000)}"`),
    };
    cluster.escalates = true;
    for (const [cause, each] of Object.entries(lines)) await expectRefusal(cluster.upload(file([each])), 400, cause);
  });

  it('if an object has too many values for a user without escalate', async () => {
    const oversized = file([custom('example.com/v1', 'widgets', Array(150_100).fill(1))]);
    await expectRefusal(cluster.upload(oversized), 403, 'requires the verb "escalate"');
  });

  it('if an object is nested too deeply for a user without escalate', async () => {
    let openAPIV3Schema = {};
    for (let depth = 0; depth <= MAX_TYPED_DEPTH; depth++) openAPIV3Schema = { not: openAPIV3Schema };
    const spec = { versions: [{ schema: { openAPIV3Schema } }] };
    const object = { ...entry('apiextensions.k8s.io/v1/customresourcedefinitions/a').object, spec };
    const line = JSON.stringify({ resource: 'customresourcedefinitions', object });
    await expectRefusal(cluster.upload(file([line])), 403, 'exceeded the depth');
  });

  it('beyond the limits of storage and policy size', async () => {
    await limitStorage(cluster, 1_500);
    await expectRefusal(cluster.upload(LARGE), 403, 'storage limit of 1500 bytes');
    await cluster.tenant.updateSettings((stored) => ({ ...stored, limits: { policySize: '1' } }));
    const rules = [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }];
    const role = entry('rbac.authorization.k8s.io/v1/clusterroles/a', { rules });
    await expectRefusal(cluster.upload(file([role])), 403, 'policy size limit');
  });

  it('if an object does not fit the version, or the version has changed', async () => {
    const { spec } = autoscaler('zero') as { spec: object };
    const newer = file([entry('autoscaling/v2/horizontalpodautoscalers/zero', { spec })], {
      kubernetesVersion: '1.37',
    });
    expect(await blockersOf(cluster.upload(newer))).toEqual([expect.stringContaining('"default/zero"')]);
    const { id } = await cluster.call('POST');
    await change(cluster, '1.37');
    await expectRefusal(cluster.call('PUT', `id=${id}&part=0`, FILE), 409, 'version has changed');
  });

  it('if it is of an offline copy, or of a cluster that the operator has suspended', async () => {
    await expectRefusal(cluster.upload(file([NEW], { offline: true })), 409, 'of a protected copy');
    const owned = { labels: { [OWNER_LABEL]: 'ann' }, annotations: { [OWNER_ANNOTATION]: 'ann' } };
    const source = await bareCluster(deployment);
    Object.assign(cluster.cluster.metadata, owned);
    const annotations = { ...owned.annotations, [SUSPENDED_BY_ANNOTATION]: 'gunwale:operator' };
    Object.assign(source.cluster.metadata, owned, { annotations });
    await storeObject(source);
    await expectRefusal(cluster.upload(file([NEW], {}, source.tenant.ref.name)), 403, 'the operator suspended');
  });

  it('if its parts are out of order, or it was replaced, cancelled or completed', async () => {
    const put = (id: string, part: number) => cluster.call('PUT', `id=${id}&part=${part}`, FILE);
    const [replaced, cancelled] = [await cluster.call('POST'), await cluster.call('POST')];
    await expectRefusal(put(replaced.id, 0), 409, 'another has replaced it');
    await expectRefusal(put(cancelled.id, 1), 409, 'expected part 0');
    await cluster.call('DELETE', `id=${cancelled.id}`);
    await expectRefusal(put(cancelled.id, 0), 409, 'the upload was cancelled');
    const { id } = await cluster.upload(FILE);
    await expect(cluster.call('POST')).rejects.toMatchObject(refusal(409, 'another restore is in progress'));
    await expect(put(id, 1)).rejects.toMatchObject(refusal(409, 'the upload is complete'));
    await cluster.reconcile();
    expect(await namesIn(cluster)).toEqual(['new']);
  });
});

describe('a verified upload is aborted', () => {
  let id: string;

  beforeEach(async () => {
    ({ id } = await cluster.upload(LARGE));
  });

  it.each<[string, () => unknown]>([
    ['deletion protection', () => storeObject(cluster, { spec: { deletionProtection: true } })],
    ['version has changed', () => change(cluster, '1.37')],
    ['storage limit', () => limitStorage(cluster, 1_500)],
    ['timed out', () => vi.spyOn(deployment, 'now').mockReturnValue(new Date(Date.now() + UPLOAD_IDLE_MS))],
  ])('with "%s"', async (cause, act) => {
    await act();
    await expectAbort(id, cause);
  });

  it('if a replica cannot advance its revision', async () => {
    storage.intercept = (_uid, method, [batch]) => {
      if (method === 'propose' && (batch as Batch).operations.some(({ type }) => type === 'compact'))
        throw new UnavailableError();
    };
    await expectAbort(id, 'older version');
  });
});

describe('a restore', () => {
  it('waits for another operation', async () => {
    await cluster.upload(FILE);
    await beginOtherOperation(cluster);
    expect(await finishRestore(startRun(cluster))).toMatchObject({ isBlocked: true });
    expect(await namesIn(cluster)).toEqual(['old']);
    await commitTo(cluster.tenant)([{ type: 'delete', key: ENCRYPTION_KEY }]);
    await cluster.reconcile();
    expect(await namesIn(cluster)).toEqual(['new']);
  });

  /** Stops a run before it writes the snapshot's objects. */
  async function stall(): Promise<() => Promise<unknown>> {
    const release = await hold(storage, cluster.tenant.ref.uid, 7, () => cluster.reconcile());
    expect(await namesIn(cluster)).toEqual([]);
    return release!;
  }

  it('can be neither cancelled nor copied halfway', async () => {
    const { id } = await cluster.upload(FILE);
    const finish = await stall();
    await expect(cluster.call('DELETE', `id=${id}`)).rejects.toMatchObject(refusal(409, 'the restore is committed'));
    await expect(cluster.save()).rejects.toMatchObject(refusal(503, 'while it is restoring'));
    await finish();
    expect(String(await cluster.save())).toContain('"new"');
  });

  it('writes nothing in a run that another has overtaken', async () => {
    await cluster.upload(FILE);
    const finish = await hold(storage, cluster.tenant.ref.uid, 5, () => cluster.reconcile());
    await cluster.reconcile();
    await store(cluster, configMap('old'));
    await expect(finish!()).rejects.toThrow('another run has taken over');
    expect(await namesIn(cluster)).toEqual(['new', 'old']);
  });

  it("adds a copy's protections, keeps bootstrap tokens, and passes the file's revision", async () => {
    await store(cluster, bootstrapToken('own'));
    expect(String(await cluster.save())).not.toContain('"own"');
    await cluster.restore(file([NEW], { protections: ['noAnonymous'] }));
    expect(await namesIn(cluster)).toEqual(['new', 'own']);
    expect((await cluster.tenant.settings())?.protections).toEqual(['noAnonymous']);
    expect(storage.shards.get(cluster.tenant.ref.uid)!.latestRevision()).toBeGreaterThan(2 ** 49);
    expect(String(await cluster.save())).toContain('"protections":["noAnonymous"]');
  });

  it("leaves out a token that another cluster signed, and a CRD's objects among built-in ones", async () => {
    const token = btoa(`${Buffer.from('{"kid":"foreign"}').toString('base64url')}.a.b`);
    const secret = entry('v1/secrets/a', { type: 'kubernetes.io/service-account-token', data: { token } });
    await cluster.restore(file([secret, custom('apiregistration.k8s.io/v9', 'apiservices')]));
    expect(await cluster.records()).toEqual({ '/registry/secrets/default/a': expect.not.stringContaining(token) });
  });

  it("replaces the source's CA with the cluster's own", async () => {
    const data = { 'ca.crt': 'of-the-source', 'client-ca-file': 'of-the-source' };
    const authentication = entry(
      'v1/configmaps/extension-apiserver-authentication',
      { data },
      { namespace: 'kube-system' },
    );
    await cluster.restore(file([entry('v1/configmaps/kube-root-ca.crt', { data }), authentication]));
    const own = expect.not.stringContaining('of-the-source');
    expect(Object.values(await cluster.records())).toEqual([own, own]);
  });

  it('writes a part only within the budget of memory', async () => {
    await cluster.upload(FILE);
    const { reserve } = isolateMemory;
    const spy = vi
      .spyOn(isolateMemory, 'reserve')
      .mockImplementation((bytes, options) =>
        bytes === PART_MEMORY ? Promise.reject(new Error('no memory')) : reserve.call(isolateMemory, bytes, options),
      );
    await expect(cluster.reconcile()).rejects.toThrow('no memory');
    spy.mockRestore();
    await cluster.reconcile();
    expect(await namesIn(cluster)).toEqual(['new']);
  });

  it('leaves no marker for a deleted cluster', async () => {
    await deployment.purge(cluster.tenant.ref);
    await expect(markRestore(deployment, cluster.tenant)).rejects.toThrow('has been deleted');
    const { records } = await deployment.system.keyspace().get([restoreMarker(cluster.tenant.ref)], { type: 'any' });
    expect(records).toEqual([undefined]);
  });
});

describe('a snapshot', () => {
  it('holds one revision while the cluster takes writes', async () => {
    await store(cluster, configMap('second'), configMap('third'));
    useTinyPages(storage.shards.get(cluster.tenant.ref.uid)!);
    const response = await cluster.download();
    await store(cluster, entry('v1/secrets/late'));
    expect((await response.text()).match(/"name":"\w+"/g)).toEqual(
      ['old', 'second', 'third'].map((n) => `"name":"${n}"`),
    );
  });

  it.each([
    ['version', { kubernetesVersion: '1.37' }],
    ['shards', { shards: [{ name: 'leases', resources: ['leases'], replicas: [1] }] }],
  ])('is refused just after a change of %s', async (what, changed) => {
    const [config, stored] = [await cluster.tenant.config(), await cluster.tenant.settings()];
    const { ref, source } = cluster.tenant;
    const reading = ObjectReader.of({
      ref,
      source,
      config: async () => config,
      settings: async () => ({ ...stored, ...changed }) as never,
      keyspace: () => cluster.tenant.keyspace(),
    });
    await expect(reading).rejects.toMatchObject(refusal(503, `the ${what} of cluster`));
  });
});
