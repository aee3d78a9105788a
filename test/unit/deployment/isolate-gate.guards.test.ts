/** The shared Worker enforces suspension and deletion, whatever a cluster's own isolate does. */
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  CLUSTERS_PATH,
  type ClusterObject,
  OWNER_ANNOTATION,
} from '../../../src/apiserver/tenants/cluster-resource.ts';
import type { TenantRef } from '../../../src/apiserver/tenants/tenant.ts';
import type { Call } from '../../../src/deployment/call.ts';
import { ClusterIsolates } from '../../../src/deployment/isolates/loader.ts';
import { GZIP_HEADER } from '../../../src/deployment/isolates/protocol.ts';
import { callSystem, clusterKey, initialRef, ownerOf } from '../../../src/management/lifecycle/objects.ts';
import { WatchLease, watchQuota } from '../../../src/util/watch-quota.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { manifest } from '../management/lifecycle/support.ts';

const serve = vi.fn(async (..._: unknown[]) => new Response('served'));
const deployment = await memoryDeployment({}, undefined, { serve, reportMetrics: vi.fn(), shutDown: vi.fn() });

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

const create = async (name: string): Promise<TenantRef> =>
  initialRef(await callSystem(deployment, 'POST', CLUSTERS_PATH, manifest(name, {})));
const pass = (ms: number): unknown => vi.spyOn(Date, 'now').mockReturnValue(Date.now() + ms);

test('a suspension holds within 10 s', async () => {
  const status = async (): Promise<number> => (await deployment.fetch(new Request('https://test/api/v1/pods'))).status;
  expect(await status()).toBe(200);
  await callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/default`, { spec: { suspended: true } });
  pass(10_000);
  expect([await status(), await deployment.isIsolateStopped(deployment.defaultRuntime.ref)]).toEqual([503, true]);
});

test('the isolate of a deleted cluster is stopped, also if another has its name', async () => {
  const first = await create('team');
  expect(await deployment.isIsolateStopped(first)).toBe(false);
  const operations = [{ type: 'delete' as const, key: clusterKey('team') }];
  await deployment.system.keyspace().propose({ conditions: [], operations });
  const next = await create('team');
  pass(10_000);
  expect([await deployment.isIsolateStopped(first), await deployment.isIsolateStopped(next)]).toEqual([true, false]);
});

/** The response of an isolate that sends `response`, and the signal of the isolate's request. */
async function fromIsolate(
  access: Call['access'],
  response: Response,
  isStopped = async (): Promise<boolean> => false,
  request = new Request('https://test/api'),
  owner?: string,
): Promise<[Response, AbortSignal]> {
  const fetch = vi.fn(async (_url: string, _init: RequestInit) => response);
  const loader = { get: () => ({ getEntrypoint: () => ({ fetch }) }) };
  const isolates = new ClusterIsolates({ env: {}, loader, script: '', gateway: vi.fn() } as never);
  const call = { access, request } as Call;
  const passed = await isolates.serve(deployment.defaultRuntime, deployment.environment, call, isStopped, owner);
  return [passed, fetch.mock.calls[0]![1].signal!];
}

test("an isolate's page is sandboxed for a client, and plain text for system", async () => {
  const page = (): Response =>
    new Response(null, {
      headers: { 'content-type': 'text/html', 'set-cookie': 'a=b', 'access-control-allow-origin': '*' },
    });
  const [[client], [system]] = [await fromIsolate('client', page()), await fromIsolate('management', page())];
  expect(client.headers.get('content-security-policy') ?? '').toContain('sandbox');
  expect([client.headers.get('set-cookie'), client.headers.get('access-control-allow-origin')]).toEqual([null, null]);
  expect(system.headers.get('content-type')).toBe('text/plain; charset=utf-8');
});

test('an open response ends once its cluster is stopped', async () => {
  vi.useFakeTimers();
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  let isStopped = false;
  const [, signal] = await fromIsolate('client', new Response(new ReadableStream()), async () => isStopped);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(signal.aborted).toBe(false);
  isStopped = true;
  await vi.advanceTimersByTimeAsync(60_000);
  expect(signal.aborted).toBe(true);
});

describe("an isolate's watch in the shared Worker", () => {
  const { uid } = deployment.defaultRuntime.ref;

  async function watch(token: string, init: ResponseInit = {}, owner?: string) {
    vi.stubGlobal('IdentityTransformStream', TransformStream);
    const [left, { readable, writable }] = [new AbortController(), new TransformStream()];
    const headers = { authorization: `Bearer ${token}` };
    const request = new Request('https://test/api/v1/pods?watch=1', { headers, signal: left.signal });
    onTestFinished(() => left.abort());
    const [response, signal] = await fromIsolate('client', new Response(readable, init), undefined, request, owner);
    return { response, signal, leave: () => left.abort(), end: () => writable.close(), request };
  }

  /** Leaves this cluster room for three watches. */
  function fillQuota(): void {
    const others = new WatchLease('others');
    watchQuota.renew(others, (36 << 20) - 30_000);
    onTestFinished(() => watchQuota.renew(others, 0));
  }

  test('counts for as long as it is open, also if it is compressed', async () => {
    vi.useFakeTimers();
    const [plain, compressed] = [await watch('a'), await watch('a', { headers: { [GZIP_HEADER]: '1' } })];
    await watch('false', { status: 401 });
    expect(Object.fromEntries(compressed.response.headers)).toMatchObject({ 'content-encoding': 'gzip' });
    await vi.advanceTimersByTimeAsync(600_000);
    expect(watchQuota.heldBy(uid).count).toBe(2);
    plain.leave();
    await compressed.end();
    await vi.advanceTimersByTimeAsync(1);
    expect(watchQuota.heldBy(uid).count).toBe(0);
  });

  test('counts for the owner that system names', async () => {
    const object = await callSystem<ClusterObject>(
      deployment,
      'POST',
      CLUSTERS_PATH,
      manifest('owned', {}, { annotations: { [OWNER_ANNOTATION]: 'alice' } }),
    );
    const call = { access: 'client', request: new Request('https://test/api') } as never;
    await deployment.serve(deployment.runtimeOf(initialRef(object)), call);
    await watch('a', {}, serve.mock.lastCall![4] as string);
    expect(watchQuota.heldBy(`group/owner/${ownerOf(object)}`).count).toBe(1);
  });

  test('is rejected beyond the quota, unless another credential holds more', async () => {
    fillQuota();
    const held = [await watch('a'), await watch('a'), await watch('a')];
    await expect(watch('a')).rejects.toThrow(/memory/);
    expect(held.filter(({ signal }) => signal.aborted)).toHaveLength(0);
    await watch('b');
    expect(held.filter(({ signal }) => signal.aborted)).toHaveLength(1);
  });

  test('does not count as another credential for text after its token', async () => {
    fillQuota();
    for (const text of ['1', '2', '3']) await watch(`a ${text}`);
    expect((await watch('b')).response.status).toBe(200);
  });
});
