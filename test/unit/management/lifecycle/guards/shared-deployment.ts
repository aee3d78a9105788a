/** One deployment for all tests of a file, with users of every kind. A user's token is their name. */
import { afterEach, beforeEach, expect, vi } from 'vitest';
import {
  type ClusterObject,
  OWNER_ANNOTATION,
  TENANCY_GROUP,
  TENANCY_VERSION,
} from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { QUOTAS_PATH } from '../../../../../src/apiserver/tenants/owner-quota.ts';
import type { Tenant } from '../../../../../src/apiserver/tenants/tenant.ts';
import { readCluster } from '../../../../../src/management/lifecycle/objects.ts';
import type { RunResult } from '../../../../../src/management/operations.ts';
import type { Operation, StoredRecord } from '../../../../../src/protocol/storage/keyspace.ts';
import type { Answer } from '../../../../support/app.ts';
import { adminToken, CLUSTERS, Management, manifest, reconcileCluster } from '../support.ts';
import { RBAC, rejected } from './support.ts';

export const QUOTAS: string = `/clusters/system${QUOTAS_PATH}`;
export const ownedBy = (owner: string): object => ({ annotations: { [OWNER_ANNOTATION]: owner } });

/** `impostor` has the server's user name, but not its group. `eve` has no permission. */
const TOKENS = [
  'ann,ann,a1,owners',
  'bob,bob,b-1,owners',
  'cleo,cleo,,owners',
  'tim,tim,,"owners,readers"',
  'impostor,system:apiserver,,owners',
  ...['editor', 'ops', 'eve'].map((user) => `${user},${user},`),
];
const EDITING = ['get', 'create', 'update', 'patch', 'delete'];
/** Each binding is named after its subject. */
const ROLES = [
  { kind: 'Group', name: 'owners', resources: ['clusters'], verbs: ['create'] },
  { kind: 'Group', name: 'readers', resources: ['clusters/snapshot'], verbs: ['get'] },
  { kind: 'User', name: 'cleo', resources: ['clusters/snapshot'], verbs: ['get'] },
  { kind: 'User', name: 'editor', resources: ['clusters', 'clusters/status', 'clusters/kubeconfig'], verbs: EDITING },
  { kind: 'User', name: 'ops', resources: ['*'], verbs: [...EDITING, 'escalate'] },
];

/** Requests are Ann's unless they name a user, and do not run the controller. */
export class SharedDeployment {
  readonly m: Management;
  readonly operator: string;

  private constructor(m: Management) {
    this.m = m;
    this.operator = m.deployment.operatorToken;
  }

  /**
   * Ann owns the ready cluster `live`, whose administrator has the token `admin`. After each test the new clusters are
   * purged and the records of `system` are put back. A test must not change the storage of `live`, or create `default`.
   */
  static async start(): Promise<SharedDeployment> {
    const d = new SharedDeployment(await Management.start());
    await d.m.update('system', { settings: { staticTokens: TOKENS.join('\n') } });
    for (const { kind, name, resources, verbs } of ROLES) {
      const metadata = { name };
      const rules = [{ apiGroups: [TENANCY_GROUP], resources, verbs }];
      await d.allowed(d.m.call('POST', `${RBAC}/clusterroles`, { metadata, rules }));
      const binding = { metadata, roleRef: { kind: 'ClusterRole', name }, subjects: [{ kind, name }] };
      await d.allowed(d.m.call('POST', `${RBAC}/clusterrolebindings`, binding));
    }
    await d.m.create('live', { settings: adminToken('admin') }, 'ann');
    await d.#resetAfterEach();
    return d;
  }

  async #resetAfterEach(): Promise<void> {
    const { storage, system, env } = this.m.deployment;
    const [shards, bindings] = [new Set(storage.shards.keys()), { ...env }];
    let original = await this.records();
    beforeEach(() => void vi.spyOn(console, 'error').mockReturnValue());
    afterEach(async () => {
      vi.restoreAllMocks();
      vi.useRealTimers();
      storage.intercept = undefined;
      for (const name of Object.keys(env)) if (!(name in bindings)) Reflect.deleteProperty(env, name);
      for (const uid of new Set(storage.shards.keys()).difference(shards)) {
        storage.shards.delete(uid);
        storage.purged.add(uid);
      }
      const current = await this.records();
      const operations: Operation[] = [];
      for (const key of current.keys()) if (!original.has(key)) operations.push({ type: 'delete', key });
      for (const { key, value, meta, modRevision } of original.values())
        if (current.get(key)?.modRevision !== modRevision) operations.push({ type: 'put', key, value, meta });
      if (operations.length > 0) await system.keyspace().propose({ conditions: [], operations });
      original = await this.records();
      Object.assign(this.m, { elapsedMs: 0, steps: {} });
    });
  }

  /** Of `system`. */
  async records(prefix = '/'): Promise<Map<string, StoredRecord>> {
    const keyspace = this.m.deployment.system.keyspace();
    const { records } = await keyspace.list({ prefix, limit: 0, consistency: { type: 'linearizable' } });
    return new Map(records.map((record) => [record.key, record]));
  }

  /** `path` follows `clusters/`. */
  call(method: string, path: string, body?: unknown, user = 'ann'): Promise<Answer> {
    return this.m.call(method, `${CLUSTERS}/${path}`, body, user);
  }

  create(name: string, spec: object = {}, user = 'ann', metadata?: object): Promise<Answer> {
    return this.m.call('POST', CLUSTERS, manifest(name, spec, metadata), user);
  }

  patch(name: string, spec: object, user = 'ann'): Promise<Answer> {
    return this.call('PATCH', name, { spec }, user);
  }

  patchMetadata(name: string, metadata: object, user = 'ann'): Promise<Answer> {
    return this.call('PATCH', name, { metadata }, user);
  }

  annotate(name: string, key: string, value: string | null, user = 'ann'): Promise<Answer> {
    return this.patchMetadata(name, { annotations: { [key]: value } }, user);
  }

  /** As `kubectl replace`. */
  async replace(name: string, spec?: object): Promise<Answer> {
    const { resourceVersion } = (await this.read(name)).metadata;
    return this.call('PUT', name, manifest(name, spec, { resourceVersion }));
  }

  remove(name: string, user = 'ann', options?: object): Promise<Answer> {
    return this.call('DELETE', name, options, user);
  }

  /** As the operator. */
  createQuota(name: string, spec: object, metadata: object = {}): Promise<Answer> {
    const quota = { apiVersion: TENANCY_VERSION, kind: 'OwnerQuota', metadata: { name, ...metadata }, spec };
    return this.m.call('POST', QUOTAS, quota);
  }

  /** Returns the response's body. */
  async allowed(request: Promise<Answer>): Promise<Answer['body']> {
    const { status, body } = await request;
    expect(status, body.message).toBeLessThan(300);
    return body;
  }

  /** `request` has just been sent. It must also change no Cluster and no quota. */
  async refused(request: Promise<Answer>, status: number, text: string): Promise<void> {
    const before = this.m.deployment.storage.shards.get('system')!.latestRevision();
    const response = await request;
    expect(response, `${response.status} ${response.body.message}`).toMatchObject(rejected(status, text));
    const records = await this.records(`/registry/${TENANCY_GROUP}/`);
    expect([...records.values()].filter(({ modRevision }) => modRevision > before).map(({ key }) => key)).toEqual([]);
  }

  async exists(name: string): Promise<boolean> {
    return (await readCluster(this.m.deployment.system.keyspace(), name)) !== undefined;
  }

  async read(name: string): Promise<ClusterObject> {
    const cluster = await readCluster(this.m.deployment.system.keyspace(), name);
    expect(cluster, `cluster ${name}`).toBeDefined();
    return cluster!;
  }

  async tenant(name: string): Promise<Tenant> {
    return (await this.m.deployment.find(name))!;
  }

  /** One run of the controller. */
  run(name: string): Promise<RunResult> {
    return reconcileCluster(this.m.deployment, name, this.m.steps);
  }

  /** Creates a ready cluster of Ann's, whose administrator has the token `admin`. */
  async provision(name: string, spec: object = {}): Promise<Tenant> {
    await this.allowed(this.create(name, { settings: adminToken('admin'), ...spec }));
    await this.run(name);
    return this.tenant(name);
  }

  /** Calls the API of a cluster as its administrator. */
  inside(name: string, method: string, path: string, body?: object): Promise<Answer> {
    return this.m.call(method, `/clusters/${name}${path}`, body, 'admin');
  }

  /** Runs `act` once, just before the next proposal that writes a key with this prefix. */
  beforeWriteOf(prefix: string, act: () => Promise<unknown>): void {
    const { storage } = this.m.deployment;
    storage.intercept = (_, method, [batch]) => {
      const operations = method === 'propose' ? (batch as { operations: Operation[] }).operations : [];
      if (!operations.some((operation) => 'key' in operation && operation.key.startsWith(prefix))) return undefined;
      storage.intercept = undefined;
      return act();
    };
  }
}

/** Ends the pauses of admission at once, for the rest of the test. Requests keep their deadlines. */
export function skipPauses(): void {
  const real = setTimeout;
  const immediate = (callback: () => void, ms = 0): unknown => real(callback, ms <= 2_000 ? 0 : ms);
  vi.spyOn(globalThis, 'setTimeout').mockImplementation(immediate as typeof setTimeout);
}
