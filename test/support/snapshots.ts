import { releaseMemory } from '../../src/apiserver/request/memory.ts';
import { type ClusterObject, TENANCY_VERSION } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { Tenant } from '../../src/apiserver/tenants/tenant.ts';
import { recordsOf } from '../../src/keyspace/shared/pages.ts';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import { startRun } from '../../src/management/lifecycle/runs/supersession.ts';
import type { ManagedCluster, StepResult, SubresourceRequest } from '../../src/management/operations.ts';
import { cloneInto } from '../../src/management/snapshots/clone.ts';
import { snapshot } from '../../src/management/snapshots/download.ts';
import { chunksOf, joinLines, jsonLine, linesOf, nextChecksum } from '../../src/management/snapshots/format.ts';
import { beginOperation } from '../../src/management/snapshots/jobs.ts';
import { finishRestore } from '../../src/management/snapshots/restore.ts';
import type { RestoreStatus } from '../../src/management/snapshots/restore-record.ts';
import { restore } from '../../src/management/snapshots/upload.ts';
import { REGISTRY_PREFIX } from '../../src/protocol/storage/keyspace.ts';
import type { MemoryDeployment, MemoryStorage } from './memory-deployment.ts';

export const CORE = '/api/v1/namespaces/default';

/** A file with a correct checksum for any lines. */
export function fileOf(texts: string[]): Buffer {
  const lines = texts.map((text) => Buffer.from(text));
  return joinLines([...lines, jsonLine({ objects: lines.length - 1, checksum: lines.reduce(nextChecksum, '') })]);
}

export async function runStep(step: () => Promise<StepResult>): Promise<StepResult> {
  const result = await step();
  return result.pending === undefined ? result : runStep(step);
}

/** One run of the controller that copies `source` into a cluster that is being provisioned. */
export async function cloneStep(clone: ManagedCluster, source: Tenant): Promise<StepResult> {
  const managed = startRun(clone);
  return (await beginOperation(managed, 'provisioning')) ?? cloneInto(managed, source);
}

/** Starts `work` and stops it before its `nth` write to the shard. Undefined if it makes fewer. */
export async function hold<T>(
  storage: MemoryStorage,
  shard: string,
  nth: number,
  work: () => Promise<T>,
): Promise<(() => Promise<T>) | undefined> {
  const [reached, released] = [Promise.withResolvers<true>(), Promise.withResolvers<void>()];
  let writes = 0;
  storage.intercept = (uid, method) => {
    if (uid !== shard || method !== 'propose' || ++writes !== nth) return undefined;
    reached.resolve(true);
    return released.promise;
  };
  const running = work();
  const isHeld = await Promise.race([reached.promise, running.then(() => false)]);
  storage.intercept = undefined;
  const release = (): Promise<T> => {
    released.resolve();
    return running;
  };
  return isHeld ? release : undefined;
}

export class TestCluster implements ManagedCluster {
  readonly deployment: MemoryDeployment;
  readonly tenant: Tenant;
  readonly cluster: ClusterObject;
  /** Whether its requests have the verb `escalate`. */
  escalates = false;

  constructor(deployment: MemoryDeployment, tenant: Tenant) {
    this.deployment = deployment;
    this.tenant = tenant;
    const { name, uid } = tenant.ref;
    this.cluster = { apiVersion: TENANCY_VERSION, kind: 'Cluster', metadata: { name, uid }, spec: {} };
  }

  static async create(deployment: MemoryDeployment, settings?: Record<string, unknown>): Promise<TestCluster> {
    return new TestCluster(deployment, await deployment.create(`c${crypto.randomUUID()}`, settings));
  }

  /** GET, or `method` with a body. */
  async api(path: string, body?: object, method = 'POST'): Promise<KubeObject> {
    const init = body && {
      method,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    const response = await this.tenant.api(new Request(`https://test${path}`, init));
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  }

  /** Values and metadata by key. */
  async records(prefix: string = REGISTRY_PREFIX): Promise<Record<string, string>> {
    const records = await Array.fromAsync(
      recordsOf(this.tenant.keyspace(), { prefix, limit: 0, consistency: { type: 'linearizable' } }),
    );
    return Object.fromEntries(
      records.map(({ key, value, meta: { labels, fields, terms, tag } }) => [
        key,
        Buffer.from(value).toString() +
          (tag.storageVersion && JSON.stringify([Object.entries(labels).sort(), fields, terms, tag])),
      ]),
    );
  }

  download(query = ''): Promise<Response> {
    return snapshot.GET!(this.#request('GET', query));
  }

  async save(query = ''): Promise<Buffer> {
    return Buffer.from(await (await this.download(query)).arrayBuffer());
  }

  async call(method: keyof typeof restore, query = '', body?: Uint8Array): Promise<RestoreStatus> {
    const call = this.#request(method, query, body);
    return (await restore[method]!(call).finally(() => releaseMemory(call.request))).json();
  }

  async upload(file: Uint8Array, partBytes = 100_000): Promise<RestoreStatus> {
    let status = await this.call('POST');
    for await (const part of chunksOf(linesOf([file]), partBytes))
      status = await this.call('PUT', `id=${status.id}&part=${status.parts}`, part);
    return status;
  }

  reconcile(): Promise<StepResult> {
    return runStep(() => finishRestore(startRun(this)));
  }

  async restore(file: Uint8Array): Promise<void> {
    await this.upload(file);
    await this.reconcile();
  }

  #request(method: string, query: string, body?: Uint8Array): SubresourceRequest {
    const url = new URL(`https://test/?${query}`);
    const request = new Request(url, { method, body: body ?? null });
    const user = { name: 'test', uid: '', groups: [], extra: {} };
    return { ...this, url, request, user, mayEscalate: async () => this.escalates } as object as SubresourceRequest;
  }
}
