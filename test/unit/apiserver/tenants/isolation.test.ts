/** The part of test/edge/isolation.scenario.ts that needs no rig, fast enough to run once per mutation. */
import { beforeAll, expect, it } from 'vitest';
import { decryptSettings } from '../../../../src/apiserver/tenants/settings.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { SETTINGS_KEY } from '../../../../src/protocol/storage/keyspace.ts';
import { type MemoryDeployment, memoryDeployment } from '../../../support/memory-deployment.ts';

const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
let deployment: MemoryDeployment;
let a: Tenant;
let b: Tenant;

const create = (name: string, token = name) =>
  deployment.create(name, { staticTokens: `${token},admin,,system:masters` });

function send({ ref }: Tenant, path: string, token = ref.name, body?: object): Promise<Response> {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const init = { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) };
  return deployment.fetch(new Request(`https://test/clusters/${ref.name}${path}`, init));
}

const statuses = async (...responses: Promise<Response>[]) =>
  (await Promise.all(responses)).map(({ status }) => status);

beforeAll(async () => {
  deployment = await memoryDeployment();
  [a, b] = [await create('a'), await create('b')];
});

it('a token works only in its cluster', async () => {
  expect(await statuses(send(a, '/api'), send(b, '/api'), send(b, '/api', 'a'))).toEqual([200, 200, 401]);
});

it('a continue token works only in its cluster', async () => {
  const { metadata } = await (await send(a, `${ROLES}?limit=1`)).json<{ metadata: { continue: string } }>();
  const path = `${ROLES}?continue=${metadata.continue}`;
  expect(await statuses(send(a, path), send(b, path))).toEqual([200, 400]);
});

it('concurrent policy writes commit in their own cluster', async () => {
  // With both servers built, the writes reach the queue together.
  await statuses(send(a, '/api'), send(b, '/api'));
  const writes = [a, b, a, b].map((tenant, i) => send(tenant, ROLES, undefined, { metadata: { name: `r${i}` } }));
  expect(await statuses(...writes)).toEqual([201, 201, 201, 201]);
  expect(await statuses(...writes.map((_, i) => send(a, `${ROLES}/r${i}`)))).toEqual([200, 404, 200, 404]);
});

it('each cluster has its own memory of its shards, which holds the cached records', () => {
  const memoryOf = ({ ref }: Tenant) => deployment.runtimeOf(ref).shards().memory!.shard('main');
  expect(memoryOf(a)).toBe(memoryOf(a));
  expect(memoryOf(a)).not.toBe(memoryOf(b));
});

it('settings decrypt only as those of their cluster', async () => {
  const { records } = await a.keyspace().get([SETTINGS_KEY], { type: 'linearizable' });
  const openAs = ({ ref }: Tenant) => decryptSettings(records[0]!.value, deployment.env.GUNWALE_ROOT_KEY!, ref.uid);
  expect((await openAs(a)).settings.staticTokens).toMatch(/^a,/);
  await expect(openAs(b)).rejects.toThrow('GUNWALE_ROOT_KEY');
});

it('a new cluster gets nothing of a deleted one of its name', async () => {
  const old = await create('reused');
  const { serviceAccountIssuer } = await old.config();
  expect(await statuses(send(old, '/api'))).toEqual([200]);
  await deployment.purge(old.ref);
  await deployment.unpublish(old.ref);
  const next = await create('reused', 'next');
  expect(await statuses(send(next, '/api', 'next'), send(next, '/api'))).toEqual([200, 401]);
  expect((await next.config()).serviceAccountIssuer).not.toBe(serviceAccountIssuer);
});
