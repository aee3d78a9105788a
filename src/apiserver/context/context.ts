import type { RequestInfo, TenantUid, UserInfo } from '../../machinery/api/identity.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import type { Batch, Keyspace } from '../../protocol/storage/keyspace.ts';
import type { AuditRecord } from '../audit/event.ts';
import type { Config } from '../config/index.ts';
import type { Extent } from '../flowcontrol/estimate.ts';
import type { AdmissionMetrics } from '../metrics/admission-metrics.ts';
import type { CertificateMetrics } from '../metrics/certificate-metrics.ts';
import type { Outbound } from '../outbound/index.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { ClientRequest } from '../request/client-request.ts';
import type { DeleteOptions } from '../request/options.ts';
import type { Observed } from '../request/stage.ts';

/** What every stage may read, and the earlier stages fill in. */
export interface RequestContext {
  readonly request: ClientRequest;
  readonly url: URL;
  readonly tenant: TenantUid;
  readonly auditId: string;
  readonly info: RequestInfo;
  readonly user: UserInfo;
  /** Who impersonates `user`, and is charged for the request. */
  readonly authenticated?: UserInfo | undefined;
  /** The policy's guarded keyspace: answers under a newer policy re-run the request's decisions. */
  readonly keyspace: Keyspace;
  /** The request's hold on RBAC and custom resources. */
  readonly policy: RequestPolicy;
  readonly config: Config;
  /** The admission plugins that are on, in order. */
  readonly plugins: readonly Plugin[];
  /** For NamespaceAutoProvision, which is below the registry. */
  readonly createNamespace: (ctx: RequestContext, name: string) => Promise<void>;
  /** Resolved row, once known. */
  resource?: Resource;
  /** Texts of `Warning: 299 - "…"` headers, in order. */
  readonly warnings: string[];
  /** Numbers of the body that print otherwise, such as `2.0`, by their path in the object. */
  literals?: ReadonlyMap<string, string> | undefined;
  /** Adds an annotation to the request's audit event, where one is written. */
  readonly annotate?: (key: string, value: string) => void;
  /** Calls the cluster's API as the server itself. Absent in such a call. */
  readonly loopbackFetch?: ((request: Request) => Promise<Response>) | undefined;
  readonly now: () => Date;
  /** After this time of {@link now}, no admission webhook is called or waited for, and no write is sent. */
  readonly deadline?: number | undefined;
  /** Sends to webhooks and other peers. */
  readonly outbound: Outbound;
  readonly admissionMetrics: AdmissionMetrics;
  readonly certificateMetrics: CertificateMetrics;
  readonly observed: Observed;
  readonly sleep: (milliseconds: number) => Promise<void>;
  /** The request's audit record, where it is recorded. */
  readonly audit?: AuditRecord;
  /** Gets the body of the response and its media type, for the audit log and the metrics. */
  readonly answered: (body: Uint8Array, contentType: string) => void;
  /** Records what a list read, and how many objects followed. The cost of the next list is estimated from that. */
  readonly listed: (page: Extent, more: number) => void;
  /** Counts a long-running request (watch, log, exec) in the metrics until the returned function is called. */
  readonly longRunning: (resource: Resource) => () => void;
  /** Counts events sent to a watcher. */
  readonly watchEvents: (count: number) => void;
}

/** What a plugin decides about (upstream's admission attributes). */
export interface Attributes {
  ctx: RequestContext;
  resource: Resource;
  /** Empty for the object itself. */
  subresource: string;
  operation: 'CREATE' | 'UPDATE' | 'DELETE' | 'CONNECT';
  namespace: string;
  /** Empty while a name is still to be generated, and for the deletion of a collection. */
  name: string;
  /** The object as it is to be; undefined for a deletion. Mutating plugins change it in place. */
  object: KubeObject | undefined;
  /** The object as it is; undefined for a create. */
  old: KubeObject | undefined;
  dryRun: boolean;
  /** What a delete was asked with. */
  deleteOptions?: DeleteOptions;
  /** Whether and how mutating plugins are to run once more. */
  reinvocation?: Reinvocation;
}

/**
 * What mutating plugins leave for a second round, which follows where one of them wants it (k8s.io/apiserver,
 * pkg/admission/reinvocation.go).
 */
export class Reinvocation {
  #wanted = false;
  #isSecond = false;
  readonly #states = new Map<string, unknown>();

  /** Asks for a second round. */
  want(): void {
    this.#wanted = true;
  }

  get isSecond(): boolean {
    return this.#isSecond;
  }

  /** Whether a second round begins now. */
  begins(): boolean {
    this.#isSecond = this.#wanted && !this.#isSecond;
    return this.#isSecond;
  }

  /** What the plugin of that name keeps from round to round. */
  stateOf<T>(name: string, make: () => T): T {
    const state = (this.#states.get(name) as T | undefined) ?? make();
    this.#states.set(name, state);
    return state;
  }
}

/** What commits with a write that costs something, and on which conditions. */
export interface Charge extends Batch {
  /** Gives back what was reserved, if the write fails. Never throws. */
  release?: () => Promise<void>;
}

/** A built-in admission plugin. It refuses by throwing a StatusError. */
export interface Plugin {
  /** Upstream's name, which also gives its place in the order. */
  name: string;
  /** `group/resource` or `group/resource/subresource` that it looks at; left out: all, subresources included. */
  resources?: readonly string[];
  operations: readonly Attributes['operation'][];
  admit?: (attributes: Attributes) => Promise<void> | void;
  validate?: (attributes: Attributes) => Promise<void> | void;
  /**
   * What a write costs, asked last, and again where it could not be paid because others were charged meanwhile
   * (`contended`).
   */
  charge?: (attributes: Attributes, contended: boolean) => Promise<Charge | undefined>;
  /** The part of the policy that {@link charge} goes by. */
  followed?: (attributes: Attributes) => string;
}
