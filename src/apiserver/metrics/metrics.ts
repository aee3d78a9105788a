import type { RequestInfo } from '../../machinery/api/identity.ts';
import { SeriesLimit } from '../../protocol/services/series-limit.ts';
import { AUDIT_ERRORS, type Sample } from '../../protocol/services/telemetry.ts';
import type { AuditLevel } from '../config/audit/policy.ts';
import { ActivityLog } from './activity.ts';
import { AdmissionMetrics } from './admission-metrics.ts';
import { CertificateMetrics } from './certificate-metrics.ts';
import { FlowMetrics } from './flow-metrics.ts';
import { ImpersonationMetrics } from './impersonation-metrics.ts';
import { LoopMetrics } from './loop-metrics.ts';
import { type Family, Histogram, type Kind, Series } from './prometheus.ts';
import { RequestMetrics, type RequestOutcome } from './request-metrics.ts';
import { UsageLog } from './usage-log.ts';

const EXPIRY_HOURS = [0, 0.5, 1, 2, 6, 12, 24, 48, 96, 168, 720, 2160, 4320, 8640];

/**
 * The metrics of one isolate, under upstream's names and labels. Stages report what they do; `/metrics` renders it.
 */
export class Metrics {
  readonly limit: SeriesLimit = new SeriesLimit();
  /** When this isolate began to serve. */
  readonly startedAt: Date;
  readonly #certificates = new Histogram(
    'apiserver_client_certificate_expiration_seconds',
    'Remaining lifetime of the client certificates of requests.',
    [],
    EXPIRY_HOURS.map((hours) => hours * 3600),
  );
  readonly #inFlight = new Series(
    'gauge',
    'apiserver_current_inflight_requests',
    'Requests being answered now, those that last not counted.',
    ['request_kind'],
  );
  readonly #watchEvents = new Series(
    'counter',
    'apiserver_watch_events_total',
    'Events sent to watchers.',
    ['group', 'resource', 'version'],
    true,
  );
  readonly #users = new Series('counter', 'authenticated_user_requests', 'Requests by who sent them.', ['username']);
  readonly #attempts = new Series('counter', 'authentication_attempts', 'Attempts to authenticate, by result.', [
    'result',
  ]);
  readonly #auditErrors = new Series('counter', AUDIT_ERRORS, 'Audit events lost.', ['plugin']);
  readonly #auditLevels = new Series(
    'counter',
    'apiserver_audit_level_total',
    'Requests by the level that the audit policy gives them.',
    ['level'],
  );
  readonly #audit = new Series('counter', 'apiserver_audit_event_total', 'Audit events handed to the backend.', []);

  /** Priority and fairness. */
  readonly flows = new FlowMetrics();
  readonly admission = new AdmissionMetrics();
  readonly certificateRequests: CertificateMetrics = new CertificateMetrics();
  readonly impersonation: ImpersonationMetrics = new ImpersonationMetrics();
  readonly requests: RequestMetrics = new RequestMetrics();
  readonly activity: ActivityLog = new ActivityLog();
  readonly usage: UsageLog = new UsageLog();
  readonly loops: LoopMetrics = new LoopMetrics();
  /** Served at `/metrics/slis`. */
  readonly healthChecks: Series = new Series('counter', 'kubernetes_healthchecks_total', 'Health checks by result.', [
    'name',
    'status',
    'type',
  ]);

  constructor(startedAt: Date) {
    this.startedAt = startedAt;
    for (const family of this.#all()) family.limit = this.limit;
    this.#audit.add([], 0);
    this.#certificates.initialize([]);
    this.#inFlight.set(['mutating'], 0);
    this.#inFlight.set(['readOnly'], 0);
  }

  observe(outcome: RequestOutcome): void {
    this.requests.observe(outcome);
  }

  longRunning(info: RequestInfo, method: string): () => void {
    return this.requests.longRunning(info, method);
  }

  /** An expired certificate counts as zero, so that the histogram's sum never falls. */
  clientCertificate(remainingMs: number): void {
    this.#certificates.observe([], Math.max(0, remainingMs) / 1000);
  }

  /** `failures` has an entry for each check that ran, which is undefined if it passed. */
  healthChecked(endpoint: string, failures: ReadonlyMap<string, string | undefined>): void {
    for (const [name, failure] of failures)
      this.healthChecks.add([name, failure === undefined ? 'success' : 'error', endpoint]);
  }

  /** Counts a request among those in flight until the function that is returned is called. */
  inFlight(mutating: boolean): () => void {
    const values = [mutating ? 'mutating' : 'readOnly'];
    this.#inFlight.add(values);
    return () => this.#inFlight.add(values, -1);
  }

  watchEvents(group: string, version: string, resource: string, count: number): void {
    this.#watchEvents.add([group, resource, version], count);
  }

  authenticated(username: string): void {
    this.#attempts.add(['success']);
    this.#users.add([username]);
  }

  /** As in kube-apiserver, `error` is an invalid credential and `failure` a missing one. */
  authenticationFailed(result: 'error' | 'failure'): void {
    this.#attempts.add([result]);
  }

  auditEvents(count: number): void {
    this.#audit.add([], count);
  }

  auditLevel(level: AuditLevel): void {
    this.#auditLevels.add([level]);
  }

  /** Audit events that did not get to a backend: `plugin` is its name, or `buffered` where too many waited for it. */
  auditLogged(bytes: number): void {
    this.activity.recordLog(bytes, Date.now());
  }

  auditErrors(plugin: string, count: number): void {
    this.#auditErrors.add([plugin], count);
  }

  samples(kind: Kind): Sample[] {
    return this.#all().flatMap((family) => (family.kind === kind ? family.samples() : []));
  }

  #all(): Family[] {
    return [...this.families(), this.healthChecks];
  }

  /** The families of `/metrics`. */
  families(): Family[] {
    return [
      ...this.admission.families(),
      this.#auditErrors,
      this.#auditLevels,
      this.#audit,
      ...this.certificateRequests.families(),
      this.#inFlight,
      ...this.flows.families(),
      ...this.impersonation.families(),
      ...this.requests.families(),
      this.#certificates,
      this.#watchEvents,
      this.#users,
      this.#attempts,
      ...this.loops.families(),
    ];
  }
}
