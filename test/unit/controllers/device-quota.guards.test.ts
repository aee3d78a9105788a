/** A claim that is marked as a pod's draws on that pod's charge, and never gets more devices than the quota has. */
import { expect, test, vi } from 'vitest';
import type { Tree } from '../../e2e/api.ts';
import { Editor, GATED, GPU, implicit, markedFor, type Result, UNMARK } from './device-quota-support.ts';
import { NOW, NS, PODS } from './objects.ts';
import { allDevices, CLAIMS, FROM_TEMPLATE, using } from './workloads/device-support.ts';
import { fateOf, HOST } from './workloads/scheduler-support.ts';
import { items } from './workloads/support.ts';

const ON_DRA = { nodeSelector: { [HOST]: 'dra' } };
const EXCEEDED = 'exceeded quota: q, requested: requests.example.com/gpu=2';
const statuses = (results: Result[]): number[] => results.map(({ status }) => status);

/** The pod `p` has asked for two GPUs. */
async function withPod(limit = 2, spec: object = GATED, metadata: object = {}) {
  const ann = await Editor.under({ [GPU]: limit });
  const pod = (await ann.pod('p', { [GPU]: 2 }, spec, metadata)).body;
  return { ann, cluster: ann.cluster, pod, marked: markedFor(pod) };
}

/** Runs `meanwhile` after a claim's write has been decided, and before it commits. */
async function overtaken(ann: Editor, write: () => Promise<Result>, meanwhile: () => Promise<unknown>) {
  const { keyspace } = ann.cluster;
  const spy = vi.spyOn(keyspace, 'propose').mockImplementation(async (...proposal) => {
    spy.mockRestore();
    await meanwhile();
    return keyspace.propose(...proposal);
  });
  return write();
}

const nameClaim = (ann: Editor, resourceClaimName: string): Promise<void> => {
  const requestMappings = [{ containerName: 'c', resourceName: GPU, requestName: 'r' }];
  const status = { extendedResourceClaimStatus: { resourceClaimName, requestMappings } };
  return ann.cluster.api.mergePatch(`${PODS}/p/status`, { status });
};

test.each([GPU, implicit('gpu')])('of five claims with falling names in one second, %s admits one', async (name) => {
  const ann = await Editor.under({ [name]: 2 });
  const marked = markedFor((await ann.pod('p', { [name]: 2 })).body);
  const results: Result[] = [];
  for (const claim of 'zyxwv') results.push(await ann.claim(claim, 2, marked));
  expect(statuses(results)).toEqual([201, 403, 403, 403, 403]);
  expect(results[1]!.body.message).toContain(`exceeded quota: q, requested: requests.${name}=2`);
  await ann.cluster.settle();
  expect([await ann.cluster.names(CLAIMS), await ann.used(name)]).toEqual([['z'], 2]);
});

test('concurrent claims share one allowance', async () => {
  const { ann, marked } = await withPod();
  const results: Result[] = [];
  // Each is decided before any has committed.
  const createFrom = async ([name, ...rest]: string[]): Promise<void> => {
    if (name !== undefined)
      results.push(
        await overtaken(
          ann,
          () => ann.claim(name, 1, marked),
          () => createFrom(rest),
        ),
      );
  };
  await createFrom([...'zyxwv']);
  expect(statuses(results).sort()).toEqual([201, 201, 403, 403, 403]);
  await ann.cluster.settle();
  expect(await ann.used()).toBe(2);
});

test('a claim is decided again if another commits between its reads', async () => {
  const { ann, cluster, marked } = await withPod();
  const list = cluster.keyspace.list.bind(cluster.keyspace);
  let rival: Promise<Result> | undefined;
  using _ = vi.spyOn(cluster.keyspace, 'list').mockImplementation(async (request) => {
    const page = await list(request);
    if (request.term?.startsWith('owner:') && rival === undefined) {
      rival = ann.claim('y', 2, marked);
      await rival;
    }
    return page;
  });
  expect(statuses([await ann.claim('z', 2, marked), await rival!])).toEqual([403, 201]);
});

test('a claim is charged if its pod is deleted and recounted before it commits', async () => {
  const { ann, cluster, marked } = await withPod();
  const replacePod = async (): Promise<void> => {
    await ann.call('DELETE', `${PODS}/p`, NOW);
    await cluster.settle();
    expect((await ann.pod('p', { [GPU]: 2 })).status).toBe(201);
  };
  expect((await overtaken(ann, () => ann.claim('a', 2, marked), replacePod)).body.message).toContain(EXCEEDED);
});

test('two claims of one pod cannot both leave it for free', async () => {
  const { ann, marked } = await withPod(4);
  expect(statuses([await ann.claim('a', 2, marked), await ann.claim('b', 2, marked)])).toEqual([201, 201]);
  const unmark = (name: string): Promise<Result> => ann.call('PATCH', `${CLAIMS}/${name}`, UNMARK);
  const unmarkOther = async (): Promise<void> => expect((await unmark('b')).status).toBe(200);
  expect((await overtaken(ann, () => unmark('a'), unmarkOther)).body.message).toContain(EXCEEDED);
});

test('a claim is charged when it loses its marker or owner, and not when it changes otherwise', async () => {
  const { ann, marked } = await withPod();
  await ann.claim('a', 2, marked);
  const other = markedFor((await ann.pod('other', {})).body);
  for (const metadata of [UNMARK.metadata, { ownerReferences: null }, other])
    expect((await ann.call('PATCH', `${CLAIMS}/a`, { metadata })).body.message).toContain(EXCEEDED);
  expect((await ann.call('PATCH', `${CLAIMS}/a`, { metadata: { labels: { a: 'b' } } })).status).toBe(200);
});

test('the recount gives the claims of a pod one allowance, until the pod has finished', async () => {
  const { ann, cluster, marked } = await withPod(8);
  for (const name of 'abc') await ann.claim(name, 2, { finalizers: ['example.com/keep'] });
  for (const name of 'abc') await ann.call('PATCH', `${CLAIMS}/${name}`, { metadata: marked });
  await cluster.settle();
  expect(await ann.used()).toBe(6);
  await cluster.api.mergePatch(`${PODS}/p/status`, { status: { phase: 'Succeeded' } });
  await cluster.settle();
  expect(await ann.used()).toBe(6);
});

test('the recount gives no allowance from a pod that is overdue or has another uid', async () => {
  const finalizers = ['example.com/keep'];
  const { ann, cluster, pod, marked } = await withPod(6, { nodeName: 'plugin' }, { finalizers });
  await ann.claim('a', 1, marked);
  await ann.claim('b', 1, { ...markedFor({ metadata: { ...pod.metadata, uid: 'other' } }), finalizers });
  await cluster.settle();
  expect(await ann.used()).toBe(3);
  await ann.call('DELETE', `${PODS}/p`, { gracePeriodSeconds: 1 });
  await cluster.settle();
  await cluster.pass(5_000);
  expect(await ann.used()).toBe(2);
});

test('a pod that has finished, is terminating or was replaced has no allowance', async () => {
  const ends: ((ann: Editor) => Promise<unknown>)[] = [
    ({ cluster }) => cluster.api.mergePatch(`${PODS}/p/status`, { status: { phase: 'Failed' } }),
    (ann) => ann.call('DELETE', `${PODS}/p`, { gracePeriodSeconds: 30 }),
    (ann) =>
      ann.call('DELETE', `${PODS}/p`, NOW).then(() => ann.cluster.settle().then(() => ann.pod('p', { [GPU]: 2 }))),
  ];
  for (const end of ends) {
    const { ann, marked } = await withPod(2, { nodeName: 'plugin' });
    await end(ann);
    expect((await ann.claim('a', 2, marked)).body.message).toContain(EXCEEDED);
  }
});

test('an allowance covers only its own resource', async () => {
  const ann = await Editor.under({ [GPU]: 2, [implicit('nic')]: 1 });
  const marked = markedFor((await ann.pod('p', { [GPU]: 2, [implicit('nic')]: 1 })).body);
  const results = [await ann.claim('a', 2, marked, 'nic'), await ann.claim('b', 1, marked, 'nic')];
  expect(statuses([...results, await ann.claim('c', 2, marked)])).toEqual([403, 201, 201]);
});

test("another pod cannot use a claim beside the owner's devices from a device plugin", async () => {
  const { ann, cluster, marked } = await withPod(2, { nodeName: 'plugin' });
  expect((await ann.claim('a', 2, marked)).status).toBe(201);
  await ann.pod('other', {}, using('a'));
  expect(await fateOf(cluster, 'other')).toContain(EXCEEDED);
  expect(await allDevices(cluster)).toEqual([]);

  await cluster.api.mergePatch(`${NS}/resourcequotas/q`, { spec: { hard: { [`requests.${GPU}`]: '4' } } });
  await cluster.settle();
  await cluster.pass(20_000);
  expect([await fateOf(cluster, 'other'), await ann.used()]).toEqual(['dra', 4]);

  // Without the finalizer, the devices stay allocated after their consumer has gone.
  await ann.call('PATCH', `${CLAIMS}/a`, { metadata: { finalizers: null } });
  await ann.call('DELETE', `${PODS}/other`, NOW);
  await cluster.settle();
  await cluster.pass(20_000);
  expect([(await allDevices(cluster)).length, await ann.used()]).toEqual([2, 4]);
});

test('a claim is charged when it is reserved for its pod as one of its own claims, or after the binding', async () => {
  const template = { spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu' } }] } } };
  for (const spec of [{ ...GATED, ...using('a') }, { nodeName: 'plugin' }, { ...GATED, ...FROM_TEMPLATE }]) {
    const { ann, cluster, pod, marked } = await withPod(2, spec);
    await ann.call('POST', CLAIMS.replace(/s$/, 'templates'), { metadata: { name: 'gpu' }, spec: template });
    await ann.claim('a', 2, marked);
    if ('resourceClaims' in spec && spec.resourceClaims === FROM_TEMPLATE.resourceClaims) {
      const resourceClaimStatuses = [{ name: 'gpu', resourceClaimName: 'a' }];
      await cluster.api.mergePatch(`${PODS}/p/status`, { status: { resourceClaimStatuses } });
    }
    await expect(reserve(ann, 'a', pod)).rejects.toThrow(EXCEEDED);
  }
});

function reserve({ cluster }: Editor, claim: string, ...pods: Tree[]): Promise<void> {
  const reservedFor = pods.map(({ metadata: { name, uid } }) => ({ resource: 'pods', name, uid }));
  return cluster.api.mergePatch(`${CLAIMS}/${claim}/status`, { status: { allocation: {}, reservedFor } });
}

test('only the claim that the scheduler has named can be shared for free', async () => {
  const { ann, pod, marked } = await withPod();
  const other = (await ann.pod('other', {})).body;
  await ann.claim('a', 2, marked);
  await reserve(ann, 'a', pod);
  await expect(reserve(ann, 'a', pod, other)).rejects.toThrow(EXCEEDED);
  await nameClaim(ann, 'a');
  await reserve(ann, 'a', pod, other);
  await ann.cluster.settle();
  expect(await ann.used()).toBe(2);
});

test("the name in a pod's status gives a user no second allowance", async () => {
  const { ann, marked } = await withPod();
  await ann.claim('a', 2, marked);
  await nameClaim(ann, 'b');
  expect((await ann.claim('b', 2, marked)).body.message).toContain(EXCEEDED);
});

test('what the named claim leaves of the allowance is for no other', async () => {
  const { ann, marked } = await withPod();
  await ann.claim('a', 1, marked);
  await nameClaim(ann, 'a');
  expect((await ann.claim('b', 1, marked)).status).toBe(403);
});

test("the built-in scheduler's claim is admitted at a full quota", async () => {
  const ann = await Editor.under({ [GPU]: 4, [implicit('nic')]: 1 });
  await ann.pod('p', { [GPU]: 2, [implicit('nic')]: 1 }, ON_DRA);
  await ann.pod('q', { [GPU]: 2 }, ON_DRA);
  expect([await fateOf(ann.cluster, 'p'), await fateOf(ann.cluster, 'q')]).toEqual(['dra', 'dra']);
  expect([(await allDevices(ann.cluster)).length, await ann.used(), await ann.used(implicit('nic'))]).toEqual([
    5, 4, 1,
  ]);
});

test("a scheduler's second attempt is admitted while the status names its first claim", async () => {
  const { ann, cluster, pod } = await withPod(2, { ...GATED, ...ON_DRA });
  await nameClaim(ann, 'deleted');
  await ann.call('PATCH', `${PODS}/p`, { spec: { schedulingGates: null } });
  expect(await fateOf(cluster, 'p')).toBe('dra');
  expect((await items(cluster, CLAIMS)).map(({ metadata }) => metadata)).toMatchObject([markedFor(pod)]);
  expect(await ann.used()).toBe(2);
});
