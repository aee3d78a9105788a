/** The routes that `backup save` calls, over clusters without objects whose every property a test can set. */
import { Readable } from 'node:stream';
import { onTestFinished, vi } from 'vitest';
import { type ClusterObject, isBuiltIn, TENANCY_VERSION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { writeBackup } from '../../../../src/cli/backup/actions.ts';
import { BackupEncoder } from '../../../../src/cli/backup/file.ts';
import { type RootKeys, rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import type { Operator } from '../../../../src/cli/backup/save.ts';
import { ApiError } from '../../../../src/cli/shared/client.ts';
import { type ClusterSecrets, seal } from '../../../../src/management/backup/protocol.ts';
import { FORMAT } from '../../../../src/management/snapshots/format.ts';
import { fileOf } from '../../../support/snapshots.ts';

export const PAST = '2020-01-01T00:00:00Z';

export interface MockCluster {
  uid: string;
  /** Undefined: it has no settings record. */
  keys: { adminToken: string; ca: string } | undefined;
  revision: number;
  ttl?: string;
  metadata?: Partial<ClusterObject['metadata']>;
  isReady: boolean;
  isReadable: boolean;
  /** Whether `system` has its Cluster object. */
  hasObject: boolean;
  isInDirectory: boolean;
  /** The lines of its objects. */
  lines: string[];
}

export function mockCluster(fields: Partial<MockCluster> = {}): MockCluster {
  const keys = { adminToken: crypto.randomUUID(), ca: crypto.randomUUID() };
  const flags = { isReady: true, isReadable: true, hasObject: true, isInDirectory: true };
  return { uid: crypto.randomUUID(), keys, revision: 10, lines: [], ...flags, ...fields };
}

export const snapshotFile = (header: object, lines: string[] = []): Buffer =>
  fileOf([
    JSON.stringify({ ...FORMAT, createdAt: PAST, settings: { serviceClusterIPRange: '10.0.0.0/24' }, ...header }),
    ...lines,
  ]);

/** Returns what has been printed so far. */
export function captureStderr(): () => string {
  const spy = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([text]) => text).join('');
}

export class MockServer {
  readonly rootKey: string = generateRootKey();
  readonly clusters: Record<string, MockCluster> = { system: mockCluster({ uid: 'system' }), default: mockCluster() };
  /** Runs before each request; throw to fail it. */
  onRequest: ((path: string) => unknown) | undefined;

  readonly operator: Operator = {
    json: async (_, path) => {
      await this.onRequest?.(path);
      return this.#json(path) as never;
    },
    transfer: async (_, path) => {
      await this.onRequest?.(path);
      return { headers: {}, body: Readable.from(await this.#section(path.split('/')[2]!)) };
    },
  };

  keys(): Promise<RootKeys> {
    return rootKeysByFingerprint([this.rootKey]);
  }

  async save(path: string, dryRun = false): Promise<void> {
    const flags = { keys: await this.keys(), yes: true, dryRun };
    await writeBackup(path, this.operator, new BackupEncoder(this.rootKey, undefined), flags);
  }

  #objects(): ClusterObject[] {
    return Object.entries(this.clusters)
      .filter(([, { hasObject }]) => hasObject)
      .map(([name, { uid, metadata, ttl, isReady }]) => ({
        apiVersion: TENANCY_VERSION,
        kind: 'Cluster',
        metadata: { name, uid, creationTimestamp: PAST, ...metadata },
        spec: { ttl },
        status: { conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] },
      })) as ClusterObject[];
  }

  #json(path: string): unknown {
    const names = Object.keys(this.clusters).filter((name) => !isBuiltIn(name) && this.clusters[name]!.isInDirectory);
    if (path.includes('/names?')) return { names, more: false };
    if (path.endsWith('/clusters')) return { items: this.#objects() };
    const found = this.#objects().find(({ metadata }) => path.endsWith(`/clusters/${metadata.name}`));
    if (found === undefined) throw new ApiError(404, 'not found');
    return found;
  }

  async #section(name: string): Promise<Buffer[]> {
    const cluster = this.clusters[name];
    if (!cluster?.isReadable) throw new ApiError(503, 'it does not serve');
    const { uid, keys, revision, lines } = cluster;
    const settings = keys && { adminToken: keys.adminToken, keys: { ca: { key: keys.ca } } };
    const ref = { name, uid, placement: { replicas: 1, locations: ['wnam'] }, members: [1] };
    const head = { ref, sealed: await seal({ settings } as ClusterSecrets, this.rootKey, uid) };
    const definition = { generation: 1, selectableFields: [] };
    const objects = name === 'system' ? this.#objects() : [];
    const clusters = objects.map((object) => JSON.stringify({ resource: 'clusters', definition, object }));
    return [
      Buffer.from(`${JSON.stringify(head)}\n`),
      snapshotFile({ cluster: name, revision }, [...clusters, ...lines]),
    ];
  }
}
