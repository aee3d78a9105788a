import { CONTROLLER_HEADER } from '../../apiserver/authn/loopback.ts';
import type { Config } from '../../apiserver/config/index.ts';
import type { LoopMetrics } from '../../apiserver/metrics/loop-metrics.ts';
import type { Outbound } from '../../apiserver/outbound/index.ts';
import { DELETE_CURSOR } from '../../apiserver/registry/delete/cursor.ts';
import type { WriteGate } from '../../apiserver/request/client-request.ts';
import { DirectRequest, DirectResponse, type ServerRequest } from '../../apiserver/request/direct.ts';
import { DirectBody } from '../../apiserver/request/direct-body.ts';
import type { LoopHealth } from '../../apiserver/tenants/conditions.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import type { LatestRevision } from '../../keyspace/shared/view.ts';
import type { AggregatedVersion } from '../../machinery/api/api-service.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { PATCH_VERSIONS, releaseOf } from '../../machinery/api/releases.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { parseTree } from '../../machinery/codec/json/json.ts';
import { MAX_BODY_BYTES } from '../../machinery/codec/limits.ts';
import { CAUSES_HEADER } from '../../protocol/storage/fence.ts';
import type { Keyspace, Outbox, Revision } from '../../protocol/storage/keyspace.ts';
import { errorOfResponse, failedAs } from './api-error.ts';
import { type StepMeter, stepsOfBytes } from './step-meter.ts';

export interface SizeReports {
  /** Sets the size in the tenant's Cluster object. False if there is none. */
  send(bytes: number, shard?: string): Promise<boolean>;
  /** Nothing is sent before `SizeReporter.enable`. */
  onRequest: boolean;
}

/** What passes between the generations of a cluster's controllers. */
export interface Succession {
  generation: number;
  readCheckpoint(): Promise<string | undefined>;
  writeCheckpoint(text: string): Promise<void>;
  notify(generation: number): Promise<void>;
  /** Sets the alarm that reminds the leader, if the cluster has another region for it. Infinity removes it. */
  setStandby(delayMs: number): Promise<void>;
  /** Makes the leader notify the controllers, and replace them if that fails. */
  remindLeader(): Promise<void>;
}

/** What the control loops need of the process that they live in. */
export interface LoopConnection {
  config: Config;
  /** Brings `config` and `api` up to the stored settings; called before each pass. Returns the cluster's epoch. */
  refresh: () => Promise<Revision>;
  /** The bare keyspace: index terms and linearizable reads of owners. */
  keyspace: Keyspace;
  outbox: Outbox;
  /** See `codeVersionOf`. */
  codeVersion: string | undefined;
  /** The highest revision that `keyspace` or `api` has read or written, if that is known. */
  latestRevision: LatestRevision;
  /** Moves some of another shard's work to `outbox`. */
  collectWork(shard: string): Promise<void>;
  /** Serves a request in this process as the user `system:apiserver` in `system:masters`, not over the network. */
  api: (request: ServerRequest) => Promise<Response>;
  /** The rows of custom resources in force, besides the built-in ones. */
  customResources: () => Promise<Resource[]>;
  /** The group versions that other API servers serve. */
  aggregated: () => Promise<AggregatedVersion[]>;
  now: () => Date;
  /** Sends to peers outside of the cluster. */
  outbound: Outbound;
  /** Only for `system`, whose loops include the Cluster controller. */
  deployment?: Deployment;
  sizeReports: SizeReports;
  succession: Succession;
  /** `default` or `system`. */
  isBuiltIn: boolean;
  /** Call it after `outbox.work`. */
  isServing: () => Promise<boolean>;
  /** Sets the conditions of the tenant's Cluster object. False if there is none. */
  reportHealth: (health: LoopHealth) => Promise<boolean>;
  /** Shows in that object how much is failing, or nothing for the empty string. */
  reportFailing: (summary: string) => Promise<void>;
  /** Undefined until this isolate has built the cluster's server. */
  metrics: LoopMetrics | undefined;
  /** Sends this isolate's counters to the Telemetry object. */
  reportMetrics: () => Promise<void>;
}

/** The User-Agent of a component in a cluster's release. */
export const userAgent = ({ config }: Pick<LoopConnection, 'config'>, component = 'kube-controller-manager'): string =>
  `${component}/v${PATCH_VERSIONS[releaseOf(config)]}`;

export interface Caller {
  /** The component, by which managed fields name it. */
  agent?: string;
  /** Whose permissions apply; by default the server's own. */
  user?: string;
}

/** The caller of the loops that kube-apiserver runs itself. */
export const SERVER: Caller = { agent: 'kube-apiserver' };

/** The path of an object, or of a collection without a name, with an optional subresource. */
export function pathOf(
  resource: Pick<Resource, 'group' | 'version' | 'groupVersion' | 'resource' | 'namespaced'>,
  namespace: string,
  name = '',
  subresource = '',
): string {
  const root = resource.group === '' ? `/api/${resource.version}` : `/apis/${resource.groupVersion}`;
  const scope = resource.namespaced ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  const object = name === '' ? '' : `/${encodeURIComponent(name)}`;
  return `${root}${scope}/${resource.resource}${object}${subresource === '' ? '' : `/${subresource}`}`;
}

type ApiAccess = Pick<LoopConnection, 'config' | 'api'> & { run?: { meter: StepMeter } };

/** A client of the API in this process; throws an `ApiError` for every response but 2xx. */
export class ApiClient {
  readonly #connection: ApiAccess;
  readonly #identity: Record<string, string>;
  #gate: WriteGate | undefined;

  constructor(connection: ApiAccess, { agent, user }: Caller = {}) {
    this.#connection = connection;
    this.#identity = {
      'User-Agent': userAgent(connection, agent),
      ...(user !== undefined && { [CONTROLLER_HEADER]: user }),
    };
  }

  /** A client whose writes fail with a conflict if one of these records has changed; see {@link CAUSES_HEADER}. */
  conditionalOn(causes: [key: string, revision: Revision][]): ApiClient {
    const client = this.through(this.#gate);
    client.#identity[CAUSES_HEADER] = JSON.stringify(causes);
    return client;
  }

  /** A client whose proposals pass this gate, if the server is in this isolate. */
  through(gate: WriteGate | undefined): ApiClient {
    const client = new ApiClient(this.#connection);
    Object.assign(client.#identity, this.#identity);
    client.#gate = gate;
    return client;
  }

  /** `object` must not change until the call has ended. */
  async #send(
    method: string,
    path: string,
    object?: JsonObject | JsonObject[],
    more: Record<string, string> = {},
  ): Promise<Response> {
    const { api } = this.#connection;
    const body = object && DirectBody.of(object);
    const type = body && { 'Content-Type': 'application/json', 'Content-Length': String(body.bytes.length) };
    const headers = { Accept: 'application/json', ...this.#identity, ...type, ...more };
    const response = await api(new DirectRequest(method, `https://loopback${path}`, headers, body, this.#gate));
    if (response.ok) return response;
    throw await errorOfResponse(method, response);
  }

  readonly #parse = async (response: Response): Promise<KubeObject> => {
    const text = await response.text();
    await this.#connection.run?.meter.spend(stepsOfBytes(text.length));
    return parseTree(text) as KubeObject;
  };

  /** A small patch or a deletion costs as much as the object in its response. */
  readonly #discard = async (response: Response): Promise<void> => {
    const bytes = response instanceof DirectResponse ? response.whole.length : await drain(response);
    await this.#connection.run?.meter.spend(stepsOfBytes(bytes));
  };

  get(path: string): Promise<KubeObject> {
    return this.#send('GET', path).then(this.#parse);
  }
  /** Asks for metadata only, which not every server offers. */
  listMetadata(path: string): Promise<KubeObject> {
    const accept = 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json';
    return this.#send('GET', path, undefined, { Accept: accept }).then(this.#parse);
  }
  create(path: string, object: JsonObject): Promise<KubeObject> {
    return this.#send('POST', path, object).then(this.#parse);
  }
  update(path: string, object: JsonObject): Promise<KubeObject> {
    return this.#send('PUT', path, object).then(this.#parse);
  }
  /** As {@link create} or {@link update}, for a caller that does not need the result. */
  write(method: 'POST' | 'PUT', path: string, object: JsonObject): Promise<void> {
    return this.#send(method, path, object).then(this.#discard);
  }
  mergePatch(path: string, patch: JsonObject): Promise<void> {
    return this.#send('PATCH', path, patch, { 'Content-Type': 'application/merge-patch+json' }).then(this.#discard);
  }
  /** As {@link mergePatch}, and returns the result. */
  patched(path: string, patch: JsonObject): Promise<KubeObject> {
    return this.#send('PATCH', path, patch, { 'Content-Type': 'application/merge-patch+json' }).then(this.#parse);
  }
  apply(path: string, object: JsonObject): Promise<void> {
    return this.#send('PATCH', path, object, { 'Content-Type': 'application/apply-patch+yaml' }).then(this.#discard);
  }
  jsonPatch(path: string, operations: JsonObject[]): Promise<void> {
    return this.#send('PATCH', path, operations, { 'Content-Type': 'application/json-patch+json' }).then(this.#discard);
  }
  strategicPatch(path: string, patch: JsonObject): Promise<KubeObject> {
    const type = 'application/strategic-merge-patch+json';
    return this.#send('PATCH', path, patch, { 'Content-Type': type }).then(this.#parse);
  }
  delete(path: string, options: JsonObject): Promise<void> {
    return this.#send('DELETE', path, { ...DELETE_OPTIONS, ...options }).then(this.#discard);
  }

  /** Deletes the page that follows a key, of a collection or of a definition's objects. Returns the next such key. */
  async deletePage(path: string, options: JsonObject, after: string): Promise<string | undefined> {
    const cursor = { [DELETE_CURSOR]: encodeURIComponent(after) };
    const { headers } = await this.#send('DELETE', path, { ...DELETE_OPTIONS, ...options }, cursor);
    const next = headers.get(DELETE_CURSOR);
    return next === null ? undefined : decodeURIComponent(next);
  }
}

/** Returns the bytes that were read. */
async function drain({ body }: Response): Promise<number> {
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > MAX_BODY_BYTES) break;
  }
  return bytes;
}

const DELETE_OPTIONS = { kind: 'DeleteOptions', apiVersion: 'v1' };

/** The value, or undefined if the object is gone. */
export function unlessMissing<T>(value: Promise<T>): Promise<T | undefined> {
  return value.catch((error: unknown) => (failedAs(error, 'gone') ? undefined : Promise.reject(error)));
}
