import type { RequestInfo } from '../../machinery/api/identity.ts';
import type { Release } from '../../machinery/api/releases.ts';
import type { Observed } from '../request/stage.ts';
import { isMonitoringPath } from './paths.ts';
import { type Family, Histogram, Indicator, Series } from './prometheus.ts';
import { componentOf, deprecationLabelsOf, dryRunOf, labelsOf, REQUEST_LABELS, verbOf } from './request-labels.ts';

/** What is known of a request once it is over. */
export interface RequestOutcome {
  /** The cluster's release, which says when a deprecated API is removed. */
  release?: Release;
  info: RequestInfo;
  method: string;
  code: number;
  seconds: number;
  /** Size of the response body, if known. */
  bytes?: number;
  /** The `dryRun` parameters. */
  dryRun?: readonly string[];
  isApply?: boolean;
  observed?: Observed;
}

const LABELS = ['component', ...REQUEST_LABELS];
const WITH_DRY_RUN = ['component', 'dry_run', ...REQUEST_LABELS];
const SLI_SECONDS = [0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60];
const BYTES = [1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];
/** The scopes and verbs that Kubernetes' latency objectives distinguish. */
const OBJECTIVES = [
  ['resource', 'GET'],
  ['namespace', 'LIST'],
  ['cluster', 'LIST'],
  ['resource', 'POST'],
] as const;

export class RequestMetrics {
  readonly #requests = new Series('counter', 'apiserver_request_total', 'Requests by target and status code.', [
    'code',
    ...WITH_DRY_RUN,
  ]);
  readonly #durations = new Histogram(
    'apiserver_request_duration_seconds',
    'Time from receipt of a request to the end of its response.',
    WITH_DRY_RUN,
    [0.005, 0.025, ...SLI_SECONDS],
  );
  readonly #sli = new Histogram(
    'apiserver_request_sli_duration_seconds',
    'Request duration without admission webhooks and priority and fairness queues.',
    LABELS,
    SLI_SECONDS,
  );
  readonly #sizes = new Histogram('apiserver_response_sizes', 'Bytes in responses to reads.', LABELS, BYTES);
  readonly #terminations = new Series(
    'counter',
    'apiserver_request_terminations_total',
    'Requests that timed out or were rejected to limit load.',
    ['code', ...LABELS],
  );
  readonly #deprecated = new Indicator(
    'apiserver_requested_deprecated_apis',
    '1 for each deprecated API that has been requested.',
    ['group', 'removed_release', 'resource', 'subresource', 'version'],
  );
  readonly #longRunning = new Series(
    'gauge',
    'apiserver_longrunning_requests',
    'Open watches and streams.',
    LABELS,
    true,
  );

  /** A watch is counted when it opens; its duration comes from {@link longRunning}. */
  observe({ info, method, code, seconds, bytes, dryRun = [], isApply, observed, release }: RequestOutcome): void {
    const verb = verbOf(info, method, isApply);
    const [component, dry, labels] = [componentOf(info), dryRunOf(dryRun), labelsOf(info, verb)];
    this.#requests.add([String(code), component, dry, ...labels]);
    if (observed?.terminated) this.#terminations.add([String(code), 'apiserver', ...labels]);
    if (observed?.deprecated && release) this.#deprecated.add(deprecationLabelsOf(info, release));
    if (verb === 'WATCH') return;
    this.#durations.observe([component, dry, ...labels], seconds);
    if (bytes !== undefined && (verb === 'GET' || verb === 'LIST')) this.#sizes.observe([component, ...labels], bytes);
    // A scrape waits for unreachable replicas, which must not use up the error budget.
    if (dry !== '' || isMonitoringPath(info.route)) return;
    const excludedMs = observed ? observed.queueMs + observed.mutatingMs + observed.validatingMs : 0;
    this.#sli.observe([component, ...labels], Math.max(0, seconds - excludedMs / 1000));
  }

  /** Counts a watch or stream as open until the returned function is called. */
  longRunning(info: RequestInfo, method: string): () => void {
    const verb = verbOf(info, method);
    const values = [componentOf(info), ...labelsOf(info, verb)];
    let started: number | undefined = Date.now();
    this.#longRunning.add(values);
    return () => {
      if (started === undefined) return;
      this.#longRunning.add(values, -1);
      if (verb === 'WATCH') this.#durations.observe(values.toSpliced(1, 0, ''), (Date.now() - started) / 1000);
      started = undefined;
    };
  }

  /** Burn-rate rules add up errors and each scope, and have no result while one of those series is absent. */
  initialize(): void {
    for (const [scope, verb] of OBJECTIVES) {
      const labels = ['', '', scope, '', verb, ''];
      this.#requests.add(['500', 'apiserver', '', ...labels], 0);
      this.#terminations.add(['429', 'apiserver', ...labels], 0);
      this.#sli.initialize(['apiserver', ...labels]);
    }
  }

  families(): Family[] {
    return [
      this.#longRunning,
      this.#durations,
      this.#sli,
      this.#terminations,
      this.#requests,
      this.#deprecated,
      this.#sizes,
    ];
  }
}
