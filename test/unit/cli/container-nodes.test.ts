/** The parts of a host and of a node that need no engine. */

import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { Provisioner } from '../../../src/cli/container-node/provisioner.ts';
import { requireSameAddress } from '../../../src/cli/host/identity.ts';
import type { Client } from '../../../src/cli/shared/client.ts';
import { parseOptions } from '../../../src/local/options.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { localSource } from '../../../src/machinery/meta/container-nodes.ts';
import { temporaryFolder } from '../../support/temporary.ts';

test('a host refuses its deployment at another address, until it is told that it has moved', () => {
  const folder = temporaryFolder();
  requireSameAddress(folder, 'https://one.example/clusters/system');
  requireSameAddress(folder, 'https://one.example:443/');
  const other = () => requireSameAddress(folder, 'https://one.example:7443/clusters/system');
  expect(other).toThrow(`If the deployment has moved, remove ${join(folder, 'address')}.`);
  rmSync(join(folder, 'address'));
  expect(other).not.toThrow();
});

test.for(['--simulated-nodes=1', '--offline'])('--nodes with %s is refused before anything starts', (flag) => {
  expect(() => parseOptions(['--nodes=1', flag])).toThrow('--nodes cannot be combined with');
});

describe('the provisioner', () => {
  const claim = (uid: string, node: string, spec: object = {}): KubeObject => ({
    metadata: {
      uid,
      name: uid,
      namespace: 'default',
      annotations: {
        'volume.kubernetes.io/storage-provisioner': 'gunwale.dev/local-path',
        'volume.kubernetes.io/selected-node': node,
      },
    },
    spec: { storageClassName: 'standard', ...spec },
  });
  const volume = (name: string, phase: string, persistentVolumeReclaimPolicy: string): KubeObject => ({
    metadata: { name, annotations: { 'pv.kubernetes.io/provisioned-by': 'gunwale.dev/local-path' } },
    spec: { persistentVolumeReclaimPolicy, ...localSource(name, 'gunwale-1') },
    status: { phase },
  });
  function start() {
    const [folder, writes] = [temporaryFolder(), [] as string[]];
    const json = async (method: string, path: string, body?: { message?: string }) => {
      if (method !== 'GET') writes.push([method, path, body?.message].join(' ').trim());
      return {};
    };
    return { folder, writes, provisioner: new Provisioner('gunwale-1', () => ({ json }) as unknown as Client, folder) };
  }

  test("serves its own node's claims, and says once what it cannot give", async () => {
    const { folder, writes, provisioner } = start();
    const claims = [
      claim('own', 'gunwale-1'),
      claim('other', 'gunwale-2'),
      claim('block', 'gunwale-1', { volumeMode: 'Block' }),
    ];
    await provisioner.sync(claims, []);
    await provisioner.sync(claims, [volume('pvc-own', 'Pending', 'Delete')]);
    expect(writes.sort()).toEqual([
      'POST /api/v1/namespaces/default/events gunwale.dev/local-path provides folders: it has no block devices',
      'POST /api/v1/persistentvolumes',
    ]);
    expect(readdirSync(folder)).toEqual(['pvc-own']);
  });

  test('removes the folder of a released volume, unless that is retained', async () => {
    const { folder, writes, provisioner } = start();
    await provisioner.sync([], [volume('spent', 'Bound', 'Delete'), volume('kept', 'Bound', 'Retain')]);
    await provisioner.sync([], [volume('spent', 'Released', 'Delete'), volume('kept', 'Released', 'Retain')]);
    expect([writes, readdirSync(folder)]).toEqual([['DELETE /api/v1/persistentvolumes/spent'], ['kept']]);
  });
});
