import type { RequestInfo, UserInfo } from '../../machinery/api/identity.ts';
import { type AuditLevel, type AuditPolicy, auditConfig } from '../config/audit/policy.ts';
import type { ClientHeaders, ClientRequest } from '../request/client-request.ts';
import { writtenPath } from '../request/url.ts';
import { AuditRecord } from './event.ts';
import type { EventWriter } from './sink.ts';

/** Told of every request, with the level that the policy gives it, and of every event that was made. */
export interface AuditCounts {
  auditLevel(level: AuditLevel): void;
  auditEvents(count: number): void;
}

export type { AuditRecord } from './event.ts';

/** What is known of a request when it comes. */
export interface Arrived {
  auditId: string;
  request: ClientRequest;
  url: URL;
  info: RequestInfo;
  user: UserInfo;
  annotations?: Record<string, string>;
}

/** Whom the record of an unauthenticated request names. */
const NOBODY: UserInfo = { name: '', groups: [], extra: {} };

/** Auditing of one isolate: which requests are recorded, and where the records go. */
export class Auditor {
  readonly #policy: AuditPolicy;
  readonly #sinks: readonly EventWriter[];
  readonly #counts: AuditCounts;
  readonly #annotations: [string, string][];

  /** `annotations` go into every event. */
  constructor(
    policy: AuditPolicy,
    sinks: readonly EventWriter[],
    counts: AuditCounts,
    annotations: Record<string, string> = {},
  ) {
    this.#annotations = Object.entries(annotations);
    this.#policy = policy;
    this.#sinks = sinks;
    this.#counts = counts;
  }

  /** Begins the record of a request that came at `received`; undefined where the policy leaves it out. */
  begin({ url, ...arrived }: Arrived, received: Date, now = received): AuditRecord | undefined {
    const record = this.#record({ url, ...arrived }, arrived.user, received);
    record?.stage('RequestReceived', now);
    return record;
  }

  /** Records a request that was refused for its credentials. */
  refused(arrived: Omit<Arrived, 'user'>, now: Date): void {
    const record = this.#record(arrived, NOBODY, now);
    record?.refused();
    record?.stage('ResponseStarted', now);
  }

  #record(arrived: Omit<Arrived, 'user'>, user: UserInfo, received: Date): AuditRecord | undefined {
    const { auditId, request, url, info } = arrived;
    const config = auditConfig(this.#policy, user === NOBODY ? undefined : user, info);
    this.#counts.auditLevel(config.level);
    if (config.level === 'None') return undefined;
    const uri = `${writtenPath(request.url)}${url.search}`;
    const facts = { auditId, request, uri, info, user, received, sourceIPs: sourceIPs(request.headers) };
    const record: AuditRecord = new AuditRecord(facts, config, (event) => {
      this.#counts.auditEvents(1);
      for (const sink of this.#sinks) {
        const written = sink.write(event);
        if (written instanceof Promise) record.blocking.push(written);
      }
    });
    for (const [key, value] of [...this.#annotations, ...Object.entries(arrived.annotations ?? {})])
      record.annotate(key, value);
    return record;
  }
}

/** Addresses that a request says it came by, the client's first. */
function sourceIPs(headers: ClientHeaders): string[] {
  const forwarded = (headers.get('x-forwarded-for') ?? '').split(',').map((address) => address.trim());
  const all = [...forwarded, headers.get('x-real-ip') ?? '', headers.get('cf-connecting-ip') ?? ''];
  return [...new Set(all.filter((address) => address !== ''))];
}
