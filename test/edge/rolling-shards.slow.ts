/** A cluster with shards, which mixes one of the last two releases with the current code. */
import { expect, it, onTestFinished } from 'vitest';
import { RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0 } from '../support/release.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { grant, named, serviceAccountToken, statusOf } from './rig/support/api.ts';
import { expectNothingLost, switchObjects, versionsWith, watchLoad } from './rig/support/rolling.ts';
import { WriteLoad } from './rig/support/write-load.ts';

interface Shard {
  name: string;
  resources: string[];
}

const IDS = [1, 2, 3];
const leasesOf = (namespace: string): string => `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
const eventsOf = (namespace: string): string => `/api/v1/namespaces/${namespace}/events`;
const LEASES = leasesOf('default');

let rig: Rig;
let token: string;
/** The names of the watched leases, oldest first. */
const watched: string[] = [];

async function start(release: string, shards: Shard[]): Promise<void> {
  const tenant = {
    uid: 'default',
    name: 'default',
    replicas: IDS,
    shards: shards.map((one) => ({ ...one, replicas: IDS })),
  };
  rig = await startRig({
    versions: await versionsWith(release),
    legacyConfig: true,
    settings: { tenant },
    isolates: 2,
    rtt: 20,
    // In one region, so that leadership stays where the test puts it.
    placement: { replicas: 3, locations: ['wnam'] },
  });
  onTestFinished(() => rig.stop());
  await rig.switchVersion('worker-1', 'current');
  token = await serviceAccountToken(rig, 'holder');
  await rig.json(LEASES, { body: named('renewed') });
  watched.length = 0;
}

async function lead(shard: string, id: number): Promise<void> {
  const path = `/gunwale/shards/${shard}/replicas`;
  await expect.poll(() => rig.json(path, { body: { transfer: id } })).toMatchObject({ done: true });
}

/** Each version of the Worker reads what the other wrote to another shard. */
async function expectWritesSeen(step: string): Promise<void> {
  for (const isolate of [0, 1]) {
    const [name, other] = [`${step}-${isolate}`, { isolate: 1 - isolate }];
    const spec = {
      holderIdentity: 'a',
      leaseDurationSeconds: 40,
      renewTime: new Date().toISOString().replace('Z', '000Z'),
    };
    const written = {
      [`${LEASES}/${name}`]: await rig.json(LEASES, {
        body: { metadata: { name, labels: { watched: 'yes' } } },
        isolate,
      }),
      [`${LEASES}/renewed`]: await rig.json(`${LEASES}/renewed`, { method: 'PATCH', body: { spec }, isolate }),
      [`${eventsOf('default')}/${name}`]: await rig.json(eventsOf('default'), { body: named(name), isolate }),
    };
    watched.push(name);
    for (const [path, object] of Object.entries(written)) expect(await rig.json(path, other)).toEqual(object);
  }
}

/** A change of policy in `main` holds for the next write to another shard. */
async function expectRevocationHolds(): Promise<void> {
  const write = (isolate: number): Promise<number> =>
    statusOf(rig, LEASES, { body: { metadata: { generateName: 'own-' } }, token, isolate });
  const revoke = await grant(rig, 'system:serviceaccount:default:holder', 'cluster-admin');
  expect([await write(1), await write(0)]).toEqual([201, 201]);
  await revoke();
  expect([await write(1), await write(0)]).toEqual([403, 403]);
}

async function expectNamespaceRemoved(name: string): Promise<void> {
  const paths = [leasesOf(name), eventsOf(name)];
  await rig.json('/api/v1/namespaces', { body: named(name) });
  for (const path of paths) await rig.json(path, { body: named('a', { involvedObject: { namespace: name } }) });
  await rig.json(`/api/v1/namespaces/${name}`, { method: 'DELETE' });
  await expect.poll(() => statusOf(rig, `/api/v1/namespaces/${name}`)).toBe(404);
  for (const path of paths) expect(await rig.json(path)).toMatchObject({ items: [] });
}

const SEPARATE = ['events', 'leases'].map((name) => ({ name, resources: [name] }));

it.each([
  ['0.2.0', RELEASE_0_2_0, [{ name: 'volatile', resources: ['events', 'leases'] }]],
  ['0.3.0', RELEASE_0_3_0, SEPARATE],
  ['0.4.0', RELEASE_0_4_0, SEPARATE],
])(
  'serves every shard through an upgrade from %s and a rollback',
  async (_, release, shards) => {
    await start(release, shards);
    const [watches, leaseWatches] = [await watchLoad(rig), await watchLoad(rig, `${LEASES}?labelSelector=watched`)];
    await using load = new WriteLoad(rig, 'rolling');
    for (const version of ['current', 'released']) {
      for (const shard of [...shards.map(({ name }) => name), 'main']) {
        for (const id of IDS) {
          await switchObjects(rig, new RegExp(`^default/${shard}/${id}$`), version);
          await lead(shard, id);
          await load.progress(5);
          await expectWritesSeen(`${version}-${shard}-${id}`);
          await expectRevocationHolds();
        }
        await expectNamespaceRemoved(`${version}-${shard}`);
      }
      await switchObjects(rig, /^default(\/telemetry)?$/, version);
      await expectNamespaceRemoved(`${version}-controllers`);
    }
    await expectNothingLost(rig, load, watches, IDS);
    for (const events of leaseWatches) await expect.poll(() => events).toEqual(watched.map((name) => `ADDED ${name}`));
  },
  400_000,
);
