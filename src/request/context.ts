import type { Plugin } from '../admission/chain.ts';
import type { RequestInfo, TenantUid, UserInfo } from '../api/identity.ts';
import type { Resource } from '../api/resource.ts';
import type { AuditRecord } from '../audit/event.ts';
import type { Config } from '../config/index.ts';
import type { AdmissionMetrics } from '../discovery/admission-metrics.ts';
import type { Extent } from '../flowcontrol/estimate.ts';
import type { Outbound } from '../outbound/index.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { Keyspace } from '../protocol/keyspace.ts';
import type { FanOut } from '../registry/fan-out.ts';
import type { ClientRequest } from './client-request.ts';

/** What every stage may read, and the earlier stages fill in. */
export interface RequestContext {
  readonly request: ClientRequest;
  readonly url: URL;
  readonly tenant: TenantUid;
  readonly auditId: string;
  readonly info: RequestInfo;
  readonly user: UserInfo;
  /** The policy's guarded keyspace: answers under a newer policy re-run the request's decisions. */
  readonly keyspace: Keyspace;
  /** The request's hold on RBAC and custom resources; absent only in unit tests of the store. */
  readonly policy?: RequestPolicy;
  /** The cluster's configuration; absent only in unit tests of the store. */
  readonly config?: Config;
  /** The admission plugins that are on, in order; absent only in unit tests of the store: the usual ones. */
  readonly plugins?: readonly Plugin[];
  /** Resolved row, once known. */
  resource?: Resource;
  /** Texts of `Warning: 299 - "…"` headers, in order. */
  readonly warnings: string[];
  /** Adds an annotation to the request's audit event, where one is written. */
  readonly annotate?: (key: string, value: string) => void;
  readonly now: () => Date;
  /** Sends to webhooks and other peers; absent only in unit tests of the store. */
  readonly outbound?: Outbound;
  /** Counts what admission does; absent only in unit tests of the store. */
  readonly admissionMetrics?: AdmissionMetrics;
  /** Waits so many milliseconds; absent only in unit tests. */
  readonly sleep?: (milliseconds: number) => Promise<void>;
  /** The request's audit record, where it is recorded. */
  readonly audit?: AuditRecord;
  /** Told of the body of the answer and its media type, for the audit and the metrics; absent in unit tests. */
  readonly answered?: (body: Uint8Array, contentType: string) => void;
  /** Notes what a list read, and how many objects followed: the cost of the next is estimated by it; absent in unit tests. */
  readonly listed?: (page: Extent, more: number) => void;
  /** Where the events of many watches can go once; absent in unit tests. */
  readonly fanOut?: FanOut;
  /** Counts a long-running request (watch, log, exec) in the metrics until the returned function is called. */
  readonly longRunning: (resource: Resource) => () => void;
}
