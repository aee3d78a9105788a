import { Series } from './prometheus.ts';

/** A request that Pod Security looks at. */
export interface Examined {
  operation: string;
  /** Plural name. */
  resource: string;
  subresource: string;
}

/** What was asked of a pod, and whether it met that. */
export interface Evaluation {
  mode: 'enforce' | 'audit' | 'warn';
  level: string;
  /** A minor version; `future` for one that the cluster's release does not know. */
  version: number | 'latest' | 'future';
  allowed: boolean;
}

const kinds: Readonly<Record<string, string>> = { pods: 'pod', namespaces: 'namespace' };
const requestLabels = ['request_operation', 'resource', 'subresource'];
const valuesOf = ({ operation, resource, subresource }: Examined) => [
  operation.toLowerCase(),
  kinds[resource] ?? 'controller',
  subresource,
];

const versionLabel = (version: Evaluation['version']): string =>
  typeof version === 'number' ? `v1.${version}` : version;

/** Metrics of Pod Security, under upstream's names and labels (k8s.io/pod-security-admission, metrics). */
export class PodSecurityMetrics {
  readonly #evaluations = new Series(
    'counter',
    'pod_security_evaluations_total',
    'Pods and templates of pods held against a policy.',
    ['decision', 'mode', 'policy_level', 'policy_version', ...requestLabels],
  );
  readonly #exemptions = new Series(
    'counter',
    'pod_security_exemptions_total',
    'Requests that nothing was asked of.',
    requestLabels,
  );
  readonly #errors = new Series('counter', 'pod_security_errors_total', 'Errors that disturbed an evaluation.', [
    'fatal',
    ...requestLabels,
  ]);

  /** The series that kube-apiserver has from its start. */
  initialize(): void {
    for (const operation of ['create', 'update']) {
      this.#evaluations.add(['allow', 'enforce', 'privileged', 'latest', operation, 'pod', ''], 0);
      for (const kind of ['controller', 'pod']) this.#exemptions.add([operation, kind, ''], 0);
    }
  }

  /** `isFatal`: nothing was evaluated. */
  failed(request: Examined, isFatal: boolean): void {
    this.#errors.add([String(isFatal), ...valuesOf(request)]);
  }

  evaluated(request: Examined, { mode, level, version, allowed }: Evaluation): void {
    const shown = level === 'privileged' ? 'latest' : versionLabel(version);
    this.#evaluations.add([allowed ? 'allow' : 'deny', mode, level, shown, ...valuesOf(request)]);
  }

  exempted(request: Examined): void {
    this.#exemptions.add(valuesOf(request));
  }

  families(): Series[] {
    return [this.#errors, this.#evaluations, this.#exemptions];
  }
}
