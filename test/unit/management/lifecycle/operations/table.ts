import { expect } from 'vitest';
import { fingerprintOf, generateRootKey, rootKeysOf } from '../../../../../src/apiserver/tenants/root-key.ts';
import { decryptSettings } from '../../../../../src/apiserver/tenants/settings.ts';
import type { RewrapPage } from '../../../../../src/management/encryption/rewrap.ts';
import { SETTINGS_KEY } from '../../../../../src/protocol/storage/keyspace.ts';
import { keyIdsIn } from '../../../apiserver/tenants/encryption/support.ts';
import { CLUSTERS, manifest } from '../support.ts';
import { SPEC, type World } from './world.ts';

/** A management operation on cluster `a`, or beside it. */
export interface Operation {
  /** Its client repeats each request until it succeeds. The controller runs between them. */
  requests: ((world: World) => Promise<unknown>)[];
  /** Its effect, unless `a` has been deleted. */
  check?: (world: World) => Promise<void>;
}

const patch = (spec: object) => (world: World) => world.request('PATCH', '/a', { spec });
const create = (name: string, spec: object) => (world: World) =>
  world.request('POST', '', manifest(name, { ...SPEC, ...spec }), 'AlreadyExists');

async function upload(world: World): Promise<void> {
  const { id } = await world.request('POST', '/a/restore');
  world.uploadId = id;
  const { deployment } = world.management;
  const middle = world.file.indexOf('\n', world.file.length / 2) + 1;
  for (const [part, body] of [world.file.slice(0, middle), world.file.slice(middle)].entries()) {
    const headers = {
      authorization: `Bearer ${deployment.operatorToken}`,
      'content-length': `${Buffer.byteLength(body)}`,
    };
    const url = `https://test${CLUSTERS}/a/restore?id=${id}&part=${part}`;
    const response = await deployment.fetch(new Request(url, { method: 'PUT', headers, body }));
    if (!response.ok) throw new Error(await response.text());
  }
}

/** A complete upload ends if the controller is down for too long, so that no restore begins after its client has given up. */
async function uploadAgainIfTimedOut(world: World): Promise<void> {
  const { phase, message } = await world.request('GET', `/a/restore?id=${world.uploadId}`);
  if (phase === 'Aborted' && message.startsWith('the upload timed out')) await upload(world);
}

async function addRootKey({ management: { deployment } }: World): Promise<void> {
  deployment.env.GUNWALE_ROOT_KEY = `${generateRootKey()},${rootKeysOf(deployment.env.GUNWALE_ROOT_KEY!)[0]}`;
}

async function rewrap(world: World): Promise<void> {
  const fingerprint = await fingerprintOf(world.management.deployment.env.GUNWALE_ROOT_KEY!);
  const { clusters }: RewrapPage = await world.request('POST', '/system/rewrap', { fingerprint });
  for (const { error } of clusters) if (error !== undefined) throw new Error(error);
}

export const OPERATIONS: Record<string, Operation> = {
  create: { requests: [create('fresh', {})] },
  clone: { requests: [create('clone', { from: 'a' })] },
  restore: { requests: [upload, uploadAgainIfTimedOut] },
  'data key rotation': {
    requests: [patch({ encryption: { keyVersion: 2 } })],
    async check(world) {
      const tenant = await world.tenant('a');
      expect(await keyIdsIn(world.management.deployment.storage.shards.get(tenant.ref.uid)!)).toEqual([2]);
      expect((await tenant.settings())?.encryption?.keys).toMatchObject([{ id: 2 }]);
    },
  },
  'CA and service account key rotation': {
    requests: ['begin', 'finish'].map((phase) => (world) => world.request('POST', '/a/rotate', { phase })),
    async check(world) {
      const tenant = await world.tenant('a');
      expect((await tenant.settings())?.keys.ca.cert).toBe((await tenant.config()).clientCA.trimStart());
      expect(await world.request('GET', '/a/rotate')).toEqual({ rotating: [] });
    },
  },
  'root key rewrap': {
    requests: [addRootKey, rewrap],
    async check(world) {
      const [key] = rootKeysOf(world.management.deployment.env.GUNWALE_ROOT_KEY!);
      for (const name of ['a', 'clone', 'fresh', 'system']) {
        const tenant = await world.management.deployment.find(name);
        const [record] = (await tenant?.keyspace().get([SETTINGS_KEY], { type: 'linearizable' }))?.records ?? [];
        if (tenant) await expect(decryptSettings(record!.value, key!, tenant.ref.uid)).resolves.toBeDefined();
      }
    },
  },
  suspension: { requests: [patch({ suspended: true }), patch({ suspended: false })] },
  'scheduled snapshot': {
    requests: [patch({ snapshots: { interval: '24h' } })],
    async check(world) {
      const { name } = (await world.management.get('a')).status.lastSnapshot;
      const file = await (await world.management.fetch('GET', `${CLUSTERS}/a/snapshot?scheduled=${name}`)).text();
      const lines = file.trim().split('\n');
      expect(JSON.parse(lines.at(-1)!).objects).toBe(lines.length - 2);
      expect(lines.filter((line) => line.includes('"kind":"Secret"'))).toHaveLength(2);
    },
  },
  deletion: { requests: [(world) => world.request('DELETE', '/a', undefined, 'NotFound')] },
};
