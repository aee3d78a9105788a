import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { CLUSTER_PATH } from '../../../../src/apiserver/tenants/management.ts';
import { generateRootKey, operatorToken } from '../../../../src/apiserver/tenants/root-key.ts';
import { BackupEncoder, BackupFile } from '../../../../src/cli/backup/file.ts';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { backupChunks, type Operator } from '../../../../src/cli/backup/save.ts';
import { ApiError } from '../../../../src/cli/shared/client.ts';
import { reconcileEncryption } from '../../../../src/management/encryption/step.ts';
import type { Bindings } from '../../../../src/protocol/bindings.ts';
import type { Answer } from '../../../support/app.ts';
import { MemoryDeployment, type MemoryStorage } from '../../../support/memory-deployment.ts';
import { fileFolder } from '../../../support/temporary.ts';
import { CLUSTERS, manifest, reconcileCluster } from '../lifecycle/support.ts';

export const CORE = '/api/v1/namespaces/default';

export const newPath = (): string => join(fileFolder(), crypto.randomUUID());

/** A deployment in memory, as `gunwale deploy` leaves it. Its controller runs only in {@link settle}. */
export class Site {
  readonly storage: MemoryStorage;
  readonly env: Bindings;
  deployment: MemoryDeployment;
  adminToken = '';
  /** The path of the operator's latest request. */
  lastPath = '';

  private constructor(deployment: MemoryDeployment) {
    this.env = deployment.env;
    this.storage = deployment.storage;
    this.deployment = deployment;
  }

  static of(deployment: MemoryDeployment): Site {
    return new Site(deployment);
  }

  static async deploy(rootKey: string = generateRootKey(), locations: string[] = ['wnam']): Promise<Site> {
    const site = new Site(
      new MemoryDeployment({
        GUNWALE_ROOT_KEY: rootKey,
        GUNWALE_PLACEMENT: JSON.stringify({ replicas: 3, locations }),
      }),
    );
    site.adminToken = (await site.must('PUT', CLUSTER_PATH, { settings: {} })).adminToken;
    return site;
  }

  get rootKey(): string {
    return this.env.GUNWALE_ROOT_KEY!;
  }

  /** Replaces the isolate. */
  restart(): void {
    this.deployment = new MemoryDeployment(this.env, this.storage);
  }

  async fetch(method: string, path: string, body?: object, token?: string): Promise<Response> {
    const authorization = `Bearer ${token ?? (await operatorToken(this.rootKey))}`;
    const headers = { authorization, 'content-type': `application/${method === 'PATCH' ? 'merge-patch+' : ''}json` };
    const init = { method, headers, body: body instanceof Uint8Array ? body : JSON.stringify(body) };
    return this.deployment.fetch(new Request(`https://test${path}`, init));
  }

  async status(path: string, token: string): Promise<number> {
    const response = await this.fetch('GET', path, undefined, token);
    await response.arrayBuffer();
    return response.status;
  }

  /** A failure of the server is not an error that the commands would retry. */
  async #checked(...request: Parameters<Site['fetch']>): Promise<Response> {
    this.lastPath = request[1];
    const response = await this.fetch(...request);
    if (response.ok) return response;
    const { message } = await response.json<{ message: string }>();
    throw response.status < 500 ? new ApiError(response.status, message) : new Error(message);
  }

  async must(...request: Parameters<Site['fetch']>): Promise<Answer['body']> {
    return (await this.#checked(...request)).json();
  }

  readonly operator: Operator = {
    json: (method, path, body) => this.must(method, path, body),
    transfer: async (method, path) => ({
      headers: {},
      body: Readable.fromWeb((await this.#checked(method, path)).body as never),
    }),
  };

  /** Runs the controller for all pending work, even while `system` is not serving. */
  async settle(): Promise<void> {
    const system = this.storage.shards.get('system');
    const rows = ((await system?.work(10_000)) ?? []).filter(({ loop }) => loop === 'cluster');
    for (const name of new Set(rows.map(({ item }) => item)))
      await reconcileCluster(this.deployment, name, { encryption: reconcileEncryption });
    if (rows.length > 0)
      await system!.propose({ conditions: [], operations: rows.map(({ id }) => ({ type: 'done', id })) });
  }

  /** Returns an administrator's token. The cluster gets the ConfigMap `own-NAME`. */
  async create(name: string, spec: object = {}): Promise<string> {
    await this.must('POST', CLUSTERS, manifest(name, spec));
    await this.settle();
    const { token } = await this.issue(name);
    await this.must('POST', `/clusters/${name}${CORE}/configmaps`, { metadata: { name: `own-${name}` } }, token);
    return token;
  }

  issue(name: string): Promise<{ id: string; token: string }> {
    return this.must('POST', `${CLUSTERS}/${name}/kubeconfig`, {});
  }

  async update(name: string, spec: object): Promise<void> {
    await this.must('PATCH', `${CLUSTERS}/${name}`, { spec });
    await this.settle();
  }

  async uidOf(name: string): Promise<string> {
    return (await this.deployment.find(name))!.ref.uid;
  }

  async lose(name: string): Promise<void> {
    this.storage.shards.delete(await this.uidOf(name));
  }

  /** Decrypted values by key. */
  async records(name: string, prefix: string): Promise<Record<string, string>> {
    const keyspace = (await this.deployment.find(name))!.keyspace();
    const { records } = await keyspace.list({ prefix, limit: 0, consistency: { type: 'linearizable' } });
    return Object.fromEntries(records.map(({ key, value }) => [key, Buffer.from(value).toString()]));
  }

  /** By tenant uid. */
  async revisions(): Promise<Record<string, number>> {
    const read = [...this.storage.shards].map(async ([uid, shard]) => [
      uid,
      (await shard.get(['/'], { type: 'linearizable' })).revision,
    ]);
    return Object.fromEntries(await Promise.all(read));
  }

  async save(): Promise<BackupFile> {
    const path = newPath();
    await writeFile(path, backupChunks(this.operator, new BackupEncoder(this.rootKey, undefined)));
    return BackupFile.open(path, await rootKeysByFingerprint([this.rootKey]));
  }
}
