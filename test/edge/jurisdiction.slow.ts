import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { systemClient } from '../../src/cli/shared/management.ts';
import { restoreSnapshot } from '../../src/cli/snapshot/restore.ts';
import { saveSnapshot } from '../../src/cli/snapshot/save.ts';
import { download, openSnapshot } from '../../src/cli/snapshot/source.ts';
import { startRig } from './rig/rig.ts';
import { awaitCluster, createCluster, deleteCluster, systemOf, updateCluster } from './rig/support/tenants.ts';

const SECRETS = '/api/v1/namespaces/default/secrets';
const SECRET = { metadata: { name: 'kept' }, stringData: { text: 'private' } };
const EU = { jurisdiction: 'eu', replicas: 1 } as const;

const rig = await startRig({ bucket: true });
afterAll(() => rig.stop());

/** What objects outside the EU have sent to those within it. */
async function callsIntoEu(): Promise<string[]> {
  const objects = new Map(rig.objects().map((object) => [object.name, object]));
  const calls = (await rig.trace()).flatMap(({ kind, from, to, operation }) => {
    const [caller, callee] = [objects.get(from), objects.get(to)];
    const crosses = kind !== 'reply' && caller && caller.jurisdiction !== 'eu' && callee?.jurisdiction === 'eu';
    return crosses ? [`${callee.className} ${operation}`] : [];
  });
  return [...new Set(calls)];
}

it("no object outside a jurisdiction reaches a cluster's data, from its creation to its deletion", async () => {
  const cluster = await createCluster(rig, 'inside', EU);
  await cluster.json(SECRETS, { body: SECRET });
  const client = systemClient({ kubeconfig: rig.operatorKubeconfig });
  const file = join(rig.data, 'inside.snapshot');
  await saveSnapshot(download(client, 'inside'), file, {});
  await cluster.json(`${SECRETS}/kept`, { method: 'DELETE' });
  await restoreSnapshot(client, 'inside', await openSnapshot(file, {}));
  const changed = { encryption: { keyVersion: 2 }, locations: ['eeur'], settings: { eventTTLSeconds: 60 } };
  expect((await updateCluster(rig, 'inside', changed)).status).toMatchObject({
    encryption: { keyVersion: 2, migrating: false },
    placement: { locations: ['eeur'] },
  });
  const clone = await createCluster(rig, 'clone', { from: 'inside', replicas: 1 });
  expect(clone.object.spec.jurisdiction).toBe('eu');
  await clone.json(`${SECRETS}/kept`);
  await updateCluster(rig, 'inside', { suspended: true });
  expect((await cluster.fetch(SECRETS)).ok).toBe(false);
  await deleteCluster(rig, 'inside');
  expect(await callsIntoEu()).toEqual(['ControlLoops reconcile']);
  expect((await rig.usage()).maxDepth).toBeLessThanOrEqual(8);
});

it('unrestricted data can be cloned into a jurisdiction, but not back out', async () => {
  await rig.json(SECRETS, { body: SECRET });
  await (await createCluster(rig, 'imported', { ...EU, from: 'default' })).json(`${SECRETS}/kept`);
  const body = { metadata: { name: 'exported' }, spec: { from: 'imported', jurisdiction: 'us' } };
  const response = await systemOf(rig).fetch(CLUSTERS_PATH, {
    body: { apiVersion: 'tenancy.gunwale.dev/v1', kind: 'Cluster', ...body },
  });
  expect([response.status, await response.text()]).toEqual([422, expect.stringContaining('must stay')]);
  expect(await callsIntoEu()).toEqual(['ControlLoops reconcile']);
});

it('only a cluster that shares the jurisdiction of the bucket can have a schedule', async () => {
  const spec = { snapshots: { interval: '1h' } };
  const response = await systemOf(rig).fetch(`${CLUSTERS_PATH}/imported`, { method: 'PATCH', body: { spec } });
  expect([response.status, await response.text()]).toEqual([422, expect.stringContaining('--jurisdiction eu')]);
  await updateCluster(rig, 'default', spec);
  await awaitCluster(rig, 'default', ({ status }) => status?.lastSnapshot !== undefined);
});
