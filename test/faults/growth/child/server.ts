/** The target of the search: a deployment in memory with one tenant. Imports from outside test/faults/growth follow `--checkout`. */
import '../../../../src/util/freeze-prototypes.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { portableSettings, tenantSettingsError } from '../../../../src/apiserver/tenants/settings.ts';
import type { Schema } from '../../../../src/machinery/api/schema.ts';
import { kubernetesEnvironment } from '../../../../src/machinery/cel/kubernetes.ts';
import { formatType } from '../../../../src/machinery/cel/types.ts';
import { encodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { clusterDefinition } from '../../../../src/management/lifecycle/definition.ts';
import * as entries from '../../../../src/management/snapshots/entries.ts';
import type { Operation, StoredRecord } from '../../../../src/protocol/storage/keyspace.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import type { MemoryKeyspace } from '../../../support/memory-keyspace.ts';
import { fileOf, TestCluster } from '../../../support/snapshots.ts';
import { CLUSTER, type Cost, CURRENT_VERSION, type Facts, type Step, SYSTEM, TOKEN_FILE, TOKENS } from '../protocol.ts';
import { FIXTURES } from '../seeds.ts';
import { serve } from './serve.ts';

type Outcome = Pick<Cost, 'status' | 'error'>;

const ERROR_LENGTH = 300;
/** A watch or a queued request is abandoned after this long without work. */
const IDLE_MS = 1_000;

Object.assign(globalThis, { IdentityTransformStream: TransformStream });
globalThis.fetch = () => Promise.reject(new Error('the growth search has no network'));
// Audit events and errors are still formatted, but not printed.
for (const level of ['log', 'info', 'warn', 'error'] as const) console[level] = () => undefined;

const deployment = await memoryDeployment();
const tenant = await deployment.create(CLUSTER.split('/')[2]!, { staticTokens: TOKEN_FILE });
await tenant.updateSettings((stored) => ({ ...stored, limits: { requestsPerSecond: 1_000_000 } }));
const restored = await TestCluster.create(deployment);

/** Records a shard's writes so that they can be undone. */
class Journal {
  readonly revisions = new Map<string, number>();
  readonly #original = new Map<string, StoredRecord | undefined>();
  readonly #shard: MemoryKeyspace;
  readonly #propose: MemoryKeyspace['propose'];

  constructor(shard: MemoryKeyspace) {
    this.#shard = shard;
    this.#propose = shard.propose.bind(shard);
    shard.propose = async (batch, policyRevision) => {
      const result = await this.#propose(batch, policyRevision);
      if (!result.ok) return result;
      for (const [i, operation] of batch.operations.entries()) {
        if (operation.type !== 'put' && operation.type !== 'delete') continue;
        if (!this.#original.has(operation.key)) this.#original.set(operation.key, result.previous[i]);
        this.revisions.set(operation.key, result.revisions[i]!);
      }
      return result;
    };
  }

  async undo(): Promise<void> {
    if (this.#original.size === 0) return;
    const operations = [...this.#original].map(([key, record]): Operation => {
      return record ? { type: 'put', key, value: record.value, meta: record.meta } : { type: 'delete', key };
    });
    for (const { id } of await this.#shard.work(10_000)) operations.push({ type: 'done', id });
    await this.#propose({ conditions: [], operations });
    this.#shard.compact();
    this.#original.clear();
    this.revisions.clear();
  }
}

let journals: Journal[] = [];

function currentVersion(path: string): string {
  const segments = path.split('?')[0]!.split('/').slice(-2);
  const written = journals.flatMap(({ revisions }) => [...revisions]);
  return String(written.find(([key]) => segments.some((name) => key.endsWith(`/${name}`)))?.[1] ?? '');
}

function bodyOf({ body, protobuf, path = '' }: Step): Uint8Array | null {
  if (typeof body !== 'string') return body ?? null;
  const text = body.replace(CURRENT_VERSION, () => currentVersion(path));
  if (protobuf === undefined) return Buffer.from(text);
  try {
    return encodeProtobuf(JSON.parse(text), protobuf.apiVersion, protobuf.kind);
  } catch {
    // Protobuf has no form for this value, such as a malformed time. Its text goes in place of the message.
    return Buffer.from(`k8s\0${text}`);
  }
}

/** Reads a response as a client would, without keeping it. */
async function receive(request: Request): Promise<Outcome> {
  const response = await deployment.fetch(request);
  const isWatch = request.url.includes('watch=');
  let error: string | undefined;
  for await (const chunk of response.body ?? []) {
    if (!response.ok) error ??= Buffer.from(chunk.subarray(0, ERROR_LENGTH)).toString();
    if (isWatch) break;
  }
  return { status: response.status, error };
}

function prepareRequest(step: Step): () => Promise<Outcome> {
  const { method = 'GET', path = '' } = step;
  const token = path.startsWith(SYSTEM) ? deployment.operatorToken : TOKENS.admin;
  const headers = new Headers({ authorization: `Bearer ${token}`, 'user-agent': 'growth/1', ...step.headers });
  if (headers.get('authorization') === '') headers.delete('authorization');
  const abort = new AbortController();
  const request = new Request(`https://test${path}`, { method, headers, body: bodyOf(step), signal: abort.signal });
  return () =>
    new Promise<Outcome>((resolve, reject) => {
      const { idle } = performance.eventLoopUtilization();
      const timer = setInterval(() => {
        if (performance.eventLoopUtilization().idle - idle > IDLE_MS) resolve({ status: 504, error: 'abandoned' });
      }, IDLE_MS / 4);
      abort.signal.addEventListener('abort', () => clearInterval(timer));
      receive(request).then(resolve, reject);
    }).finally(() => abort.abort());
}

const MAX_TYPED_DEPTH = 500;

const actions: Record<Exclude<Step['action'], 'settle' | undefined>, (body: string) => Promise<unknown>> = {
  async settings(body) {
    const settings = JSON.parse(body);
    const error = tenantSettingsError(settings);
    if (error !== undefined) throw new Error(error);
    await tenant.updateSettings((stored) => ({ ...stored, settings: { staticTokens: TOKEN_FILE, ...settings } }));
  },
  async entry(body) {
    const line = Buffer.from(body);
    // Older commits have no such limit, and check the types in `entryOf`.
    const { isOversized, parseLine, checkTypes } = { ...entries };
    if (isOversized?.(line) || checkTypes?.(parseLine(line)) > MAX_TYPED_DEPTH)
      throw new Error('only the operator may restore this object');
    const { key, value, meta } = entries.entryOf(line);
    await tenant.keyspace().propose({ conditions: [], operations: [{ type: 'put', key, value, meta }] });
  },
  upload: (body) => restored.upload(fileOf(body.split('\n')), 3 << 20),
};

function prepare(step: Step): () => Promise<Outcome> {
  const { action, body } = step;
  if (action === undefined) return prepareRequest(step);
  if (action === 'settle') throw new Error('this target has no controllers');
  return () =>
    actions[action](body as string).then(
      () => ({ status: 200 }),
      (error: Error) => ({ status: 400, error: error.message.slice(0, ERROR_LENGTH) }),
    );
}

function facts(): Facts {
  const { versions } = clusterDefinition.spec as unknown as { versions: { schema: { openAPIV3Schema: Schema } }[] };
  const functions = [...kubernetesEnvironment.functions].flatMap(([name, overloads]) =>
    overloads
      .filter(({ available }) => available?.(false) ?? true)
      .map(({ id, member, args, result }) => {
        return { id, name, member, args: args.map(formatType), result: formatType(result) };
      }),
  );
  const defaults = parseConfig(JSON.stringify({ tenant: { uid: 'any', name: 'any', replicas: [1] } }));
  return { functions, clusterSchema: versions[0]!.schema.openAPIV3Schema, settings: portableSettings({ ...defaults }) };
}

for (const [path, object] of FIXTURES) {
  const headers = { 'content-type': 'application/json' };
  const step = { name: 'fixture', method: 'POST', path: CLUSTER + path, headers, body: JSON.stringify(object) };
  const { status, error } = await prepare(step)();
  if (status >= 300 && status !== 409) throw new Error(`${path}: ${error}`);
}
journals = [...deployment.storage.shards.values()].map((shard) => new Journal(shard));

serve({
  prepare,
  facts,
  async reset() {
    for (const journal of journals) await journal.undo();
    // Drops the policy of the last trial from the cache.
    await prepareRequest({ name: 'reset', path: `${CLUSTER}/api/v1/namespaces/default` })();
  },
});
