/** What the operator's route refuses to do to `default`. */
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { CLUSTER_PATH, VERSION_PATH } from '../../../src/apiserver/tenants/management.ts';
import type { Tenant } from '../../../src/apiserver/tenants/tenant.ts';
import { RESTORE_KEY } from '../../../src/management/operation-state.ts';
import { putJson } from '../../../src/protocol/storage/json-record.ts';
import type { Operation } from '../../../src/protocol/storage/keyspace.ts';
import { rejected } from './lifecycle/guards/support.ts';
import { Management } from './lifecycle/support.ts';

let m: Management;
let tenant: Tenant;

const put = (body: object, path = CLUSTER_PATH) => m.call('PUT', path, body);

beforeAll(async () => {
  m = await Management.start();
  await put({ settings: { eventTTLSeconds: 60 } });
  tenant = (await m.deployment.find('default'))!;
});

test('a refused update and a dry run change nothing', async () => {
  const before = await tenant.settings();
  const requestHeader = { clientCA: before!.keys.ca.cert };
  expect(await put({ settings: { colour: 1 } })).toMatchObject(rejected(400, 'unknown setting "colour"'));
  expect(await put({ shards: ['leases'] })).toMatchObject(rejected(409, 'cannot change its shards'));
  expect(
    await put({ settings: { clientCA: requestHeader.clientCA, authentication: { requestHeader } } }),
  ).toMatchObject(rejected(400, 'allowed'));
  const change = { settings: { eventTTLSeconds: 120 }, rotateAdminToken: true };
  for (const response of [await put({ ...change, dryRun: true }), await put(change, `${CLUSTER_PATH}?dryRun`)])
    expect(response).toMatchObject({ status: 200, body: { adminToken: before!.adminToken } });
  expect((await put({ kubernetesVersion: '1.37', dryRun: true }, VERSION_PATH)).status).toBe(200);
  expect(await tenant.settings()).toEqual(before);
});

test('an update keeps the other settings, replaces the token on request, and is not cached', async () => {
  const before = (await tenant.settings())!.adminToken;
  const { body, headers } = await put({ rotateAdminToken: true });
  expect([body.adminToken === before, headers.get('cache-control')]).toEqual([false, 'no-store']);
  expect((await tenant.settings())!.settings).toEqual({ eventTTLSeconds: 60 });
});

test('the version does not change during a restore', async () => {
  const write = (operation: Operation) => tenant.keyspace().propose({ conditions: [], operations: [operation] });
  await write(putJson(RESTORE_KEY, { phase: 'Writing' }));
  onTestFinished(async () => void (await write({ type: 'delete', key: RESTORE_KEY })));
  const version = { kubernetesVersion: '1.37' };
  expect(await put(version, VERSION_PATH)).toMatchObject(rejected(409, 'restore is in progress'));
  expect(await put({ settings: version })).toMatchObject(rejected(409, 'restore is in progress'));
});

test('a deploy with another placement is refused', async () => {
  const { placement } = (await tenant.settings())!;
  await tenant.updateSettings((stored) => ({ ...stored, placement: { ...placement, locations: ['weur'] } }));
  onTestFinished(async () => void (await tenant.updateSettings((stored) => ({ ...stored, placement }))));
  expect(await put({})).toMatchObject(rejected(409, 'cannot be moved by a deploy'));
});

test('too costly an expression is refused', async () => {
  const claimValidationRules = [{ expression: `claims.sub.matches("${'a{1000}'.repeat(60)}")` }];
  const issuer = { url: 'https://issuer.test', audiences: ['a'] };
  const jwt = [{ issuer, claimMappings: { username: { expression: 'claims.sub' } }, claimValidationRules }];
  const before = await tenant.settings();
  expect(await put({ settings: { authentication: { jwt } } })).toMatchObject(rejected(400, 'is too large'));
  expect(await tenant.settings()).toEqual(before);
});
