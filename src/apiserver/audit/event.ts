import { type RequestInfo, type UserInfo, userToJson } from '../../machinery/api/identity.ts';
import { deepCopy, isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';
import { decodeBody } from '../../machinery/codec/body.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { type AuditConfig, type AuditStage, LEVELS } from '../config/audit/policy.ts';
import type { Verdict } from '../policy/authorizer.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { afterBody, type BodyOutcome } from '../request/streamed-response.ts';
import { Latency } from './latency.ts';

/** audit.k8s.io/v1 Event, in its JSON form. */
export type AuditEvent = JsonObject;

/** What is known of a request before it is decided. */
export interface Received {
  auditId: string;
  request: ClientRequest;
  uri: string;
  info: RequestInfo;
  user: UserInfo;
  received: Date;
  sourceIPs: string[];
}

const MAX_USER_AGENT = 1024;
/** Times with microseconds, as the API writes them. */
const microTime = (date: Date) => date.toISOString().replace('Z', '000Z');

/** The record of one request, growing as it is served; each stage is written as it is then. */
export class AuditRecord {
  readonly config: AuditConfig;
  readonly #write: (event: AuditEvent) => void;
  readonly #event: JsonObject;
  readonly #signal: AbortSignal;
  readonly #annotations: Record<string, string> = {};
  readonly #received: Date;
  /** What the request has waited for. */
  readonly latency = new Latency();
  /** Writes to blocking sinks; all but true fails the request. */
  readonly blocking: Promise<boolean | StatusError>[] = [];
  #answer: { body: Uint8Array; contentType: string } | undefined;

  constructor(received: Received, config: AuditConfig, write: (event: AuditEvent) => void) {
    this.config = config;
    this.#write = write;
    this.#signal = received.request.signal;
    this.#received = received.received;
    const { auditId, request, uri, info, user, sourceIPs } = received;
    const agent = request.headers.get('user-agent') ?? '';
    const userAgent = agent.length > MAX_USER_AGENT ? `${agent.slice(0, MAX_USER_AGENT)}...TRUNCATED` : agent;
    this.#event = {
      kind: 'Event',
      apiVersion: 'audit.k8s.io/v1',
      level: config.level,
      auditID: auditId,
      stage: '',
      requestURI: uri,
      verb: info.verb,
      user: userToJson(user),
      ...(sourceIPs.length === 0 ? {} : { sourceIPs }),
      ...(userAgent === '' ? {} : { userAgent }),
      ...(info.isResourceRequest ? { objectRef: referenceOf(info) } : {}),
      requestReceivedTimestamp: microTime(received.received),
    };
  }

  /** Whether bodies of that level are recorded. */
  covers(level: 'Request' | 'RequestResponse'): boolean {
    return LEVELS.indexOf(this.config.level) >= LEVELS.indexOf(level);
  }

  /** Adds an annotation; the first value of a key stays. */
  annotate(key: string, value: string): void {
    this.#annotations[key] ??= value;
  }

  /** Notes how the request was authorized; the last decision counts, for it may be made again under a newer policy. */
  authorized({ decision, reason, error }: Verdict): void {
    const failed = decision !== 'allow' && error !== undefined;
    this.#annotations['authorization.k8s.io/reason'] = failed ? 'internal error' : reason;
    if (failed) delete this.#annotations['authorization.k8s.io/decision'];
    else this.#annotations['authorization.k8s.io/decision'] = decision === 'allow' ? 'allow' : 'forbid';
  }

  /** Who the request acts as. `constraint`: the constrained form of impersonation that was allowed, or empty. */
  impersonated(user: UserInfo, constraint: string): void {
    this.#event.impersonatedUser = userToJson(user);
    if (constraint !== '') this.#event.authenticationMetadata = { impersonationConstraint: constraint };
  }

  /** Records the object that a request brought, where the level covers it. */
  requestObject(object: JsonValue): void {
    const reference = this.#event.objectRef;
    if (isObject(object) && isObject(object.metadata) && isObject(reference)) {
      const { name, namespace, uid, resourceVersion } = object.metadata;
      for (const [key, value] of Object.entries({ namespace, name, uid, resourceVersion })) {
        if (value !== undefined && value !== '') reference[key] ??= value;
      }
    }
    // A copy: admission changes the object.
    if (this.covers('Request')) this.#event.requestObject = deepCopy(this.#trimmed(object));
  }

  /** Records the body of a patch; what cannot be read is left out, since the request is about to be refused for it. */
  requestBytes(bytes: Uint8Array, contentType: string): void {
    if (this.covers('Request')) this.requestObject(objectIn(bytes, contentType));
  }

  /** Keeps the body of the answer for the record: where the level covers it, or if it may be a Status. */
  answered(body: Uint8Array, contentType: string): void {
    if (this.covers('RequestResponse') || beginsAsStatus(body)) this.#answer = { body, contentType };
  }

  /** Records the code of the answer, the Status of a refusal, and the object where the level covers it. */
  #respond(code: number, refusal: JsonObject | undefined): void {
    const object = refusal ?? this.#answeredObject();
    const status = isObject(object) && object.kind === 'Status' ? object : undefined;
    const { metadata = {}, status: state, message, reason, details } = status ?? {};
    const told = Object.entries({ status: state, message, reason, details }).filter(([, value]) => value !== undefined);
    this.#event.responseStatus = { metadata, ...Object.fromEntries(told), code };
    if (object !== undefined && this.covers('RequestResponse')) this.#event.responseObject = this.#trimmed(object);
  }

  /**
   * Records the answer and passes it on. `lasting`: it is recorded when it begins, and again when it ends or its client
   * goes.
   */
  answer(response: Response, error: unknown, lasting: boolean, now: () => Date): Response {
    this.#respond(response.status, error instanceof StatusError ? { ...error.status } : undefined);
    if (!lasting || response.body === null) {
      afterBody(response, (outcome) => {
        if (outcome !== undefined) this.#streamed(response.status, outcome);
        this.stage('ResponseComplete', now());
      });
      return response;
    }
    this.stage('ResponseStarted', now());
    let over = false;
    const complete = () => {
      if (!over) this.stage('ResponseComplete', now());
      over = true;
    };
    const body = response.body.pipeThrough(new TransformStream({ flush: complete }));
    this.#signal.addEventListener('abort', complete, { once: true });
    return new Response(body, response);
  }

  /** A body that was never whole is not recorded. */
  #streamed(code: number, { error }: BodyOutcome): void {
    if (this.covers('RequestResponse') && this.#answer === undefined) this.annotate('audit.k8s.io/truncated', 'true');
    if (error === undefined) return;
    const message = `the response was aborted: ${error.message}`;
    this.#event.responseStatus = { metadata: {}, status: 'Failure', message, code };
  }

  /** The request was refused for its credentials. */
  refused(): void {
    const [message, reason] = ['Unauthorized', 'Unauthorized'];
    this.#event.responseStatus = { metadata: {}, status: 'Failure', message, reason, code: 401 };
  }

  /** Writes the record as it is at a stage. */
  stage(stage: AuditStage, now: Date): void {
    if (this.config.level === 'None' || this.config.omitStages.has(stage)) return;
    const total = stage === 'ResponseComplete' ? now.getTime() - this.#received.getTime() : 0;
    const all = { ...this.#annotations, ...this.latency.annotations(total) };
    const annotations = Object.keys(all).length === 0 ? {} : { annotations: all };
    this.#write({ ...this.#event, stage, stageTimestamp: microTime(now), ...annotations });
  }

  #answeredObject(): JsonValue | undefined {
    if (this.#answer === undefined) return undefined;
    return objectIn(this.#answer.body, this.#answer.contentType);
  }

  #trimmed(object: JsonValue): JsonValue {
    if (!this.config.omitManagedFields || !isObject(object)) return object;
    const items = Array.isArray(object.items) ? { items: object.items.map((item) => this.#trimmed(item)) } : {};
    if (!isObject(object.metadata)) return { ...object, ...items };
    const { managedFields: _, ...metadata } = object.metadata;
    return { ...object, metadata, ...items };
  }
}

/** Whether what a body is said to be, at its beginning in all formats but YAML, may be a Status. */
const beginsAsStatus = (body: Uint8Array) => new TextDecoder().decode(body.subarray(0, 64)).includes('Status');

function objectIn(bytes: Uint8Array, contentType: string): JsonValue {
  try {
    const body = decodeBody(bytes, contentType.split(';', 1)[0]!);
    return body.format === 'protobuf' ? (body.decoded.object as JsonObject) : body.parsed.value;
  } catch {
    return null;
  }
}

function referenceOf({ resource, namespace, name, group, version, subresource }: RequestInfo): JsonObject {
  const parts = { resource, namespace, name, apiGroup: group, apiVersion: version, subresource };
  return Object.fromEntries(Object.entries(parts).filter(([, value]) => value !== ''));
}
