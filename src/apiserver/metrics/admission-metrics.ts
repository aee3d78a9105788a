import { PodSecurityMetrics } from './pod-security-metrics.ts';
import { Histogram, Series, Summary } from './prometheus.ts';
import { WebhookMetrics } from './webhook-metrics.ts';

/** Halves of admission, as labels call them. */
export type Half = 'admit' | 'validate';

/** Who has match conditions. `type` is what upstream calls the half: `admit`, `validate` or `validating`. */
export interface ConditionOwner {
  name: string;
  kind: 'webhook' | 'policy';
  type: string;
  operation: string;
}

/** What a policy said of a request by one of its bindings. */
export interface PolicyCheck {
  policy: string;
  binding: string;
  /** Undefined: its expressions could be evaluated. */
  error?: string | undefined;
  seconds: number;
}

const buckets = [0.005, 0.025, 0.1, 0.5, 1, 2.5];
const conditionBuckets = [0.001, 0.005, 0.01, 0.025, 0.1, 0.2, 0.25];
const checkBuckets = [0.0000005, 0.001, 0.01, 0.1, 1];
const conditionLabels = ['kind', 'name', 'operation', 'type'];
const validatingLabels = ['enforcement_action', 'error_type', 'policy', 'policy_binding'];
const mutatingLabels = ['error_type', 'policy', 'policy_binding'];

/** Kinds of errors, by how their messages begin; any other is an invalid_error. */
const errorTypes: readonly [beginning: string, type: string][] = [
  ['compilation', 'compile_error'],
  ['validation failed due to running out of cost budget', 'out_of_budget'],
];

function errorType(error: string | undefined): string {
  if (error === undefined) return 'no_error';
  return errorTypes.find(([beginning]) => error.startsWith(beginning))?.[1] ?? 'invalid_error';
}

const valuesOf = ({ kind, name, operation, type }: ConditionOwner) => [kind, name, operation, type];

/** Counts the plugins that let requests pass, in one half and for one operation: some forty for every write. */
class Passes {
  readonly #cellOf: (plugin: string) => (seconds: number) => void;
  readonly #cells = new Map<string, (seconds: number) => void>();

  constructor(cellOf: (plugin: string) => (seconds: number) => void) {
    this.#cellOf = cellOf;
  }

  count(plugin: string, seconds: number): void {
    let cell = this.#cells.get(plugin);
    if (cell === undefined) {
      cell = this.#cellOf(plugin);
      this.#cells.set(plugin, cell);
    }
    cell(seconds);
  }
}

/** Metrics of admission, under upstream's names and labels (k8s.io/apiserver, pkg/admission/metrics and plugins'). */
export class AdmissionMetrics {
  readonly #steps = new Histogram(
    'apiserver_admission_step_admission_duration_seconds',
    'Time that a half of admission took.',
    ['operation', 'rejected', 'type'],
    buckets,
  );
  readonly #stepSummary = new Summary(
    'apiserver_admission_step_admission_duration_seconds_summary',
    'Time that a half of admission took lately.',
    ['operation', 'rejected', 'type'],
    [0.5, 0.9, 0.99],
  );
  readonly #plugins = new Histogram(
    'apiserver_admission_controller_admission_duration_seconds',
    'Time that an admission plugin took.',
    ['name', 'operation', 'rejected', 'type'],
    buckets,
  );
  readonly #conditions = new Histogram(
    'apiserver_admission_match_condition_evaluation_seconds',
    'Time that the match conditions of a webhook or policy took.',
    conditionLabels,
    conditionBuckets,
  );
  readonly #conditionErrors = new Series(
    'counter',
    'apiserver_admission_match_condition_evaluation_errors_total',
    'Match conditions that could not be evaluated.',
    conditionLabels,
  );
  readonly #exclusions = new Series(
    'counter',
    'apiserver_admission_match_condition_exclusions_total',
    'Requests that match conditions kept from a webhook.',
    conditionLabels,
  );
  readonly #validating = new Series(
    'counter',
    'apiserver_validating_admission_policy_check_total',
    'Validations that failed, by what was done about it.',
    validatingLabels,
  );
  readonly #validatingTimes = new Histogram(
    'apiserver_validating_admission_policy_check_duration_seconds',
    'Time that failed validations took.',
    validatingLabels,
    checkBuckets,
  );
  readonly #mutating = new Series(
    'counter',
    'apiserver_mutating_admission_policy_check_total',
    'Mutations evaluated.',
    mutatingLabels,
  );
  readonly #mutatingTimes = new Histogram(
    'apiserver_mutating_admission_policy_check_duration_seconds',
    'Time that mutations took.',
    mutatingLabels,
    checkBuckets,
  );
  readonly #passes = new Map<string, Passes>();

  readonly webhooks = new WebhookMetrics();
  readonly podSecurity = new PodSecurityMetrics();

  /** Counts the plugins that let requests of an operation pass. */
  passes(half: Half, operation: string): Passes {
    const key = `${half} ${operation}`;
    let passes = this.#passes.get(key);
    if (passes === undefined) {
      passes = new Passes((plugin) => this.#plugins.cell([plugin, operation, 'false', half]));
      this.#passes.set(key, passes);
    }
    return passes;
  }

  refused(plugin: string, half: Half, operation: string, seconds: number): void {
    this.#plugins.observe([plugin, operation, 'true', half], seconds);
  }

  step(half: Half, operation: string, rejected: boolean, seconds: number): void {
    const values = [operation, String(rejected), half];
    this.#steps.observe(values, seconds);
    this.#stepSummary.observe(values, seconds);
  }

  /** Counts an evaluation of match conditions of which `errors` could not be evaluated. */
  conditions(owner: ConditionOwner, seconds: number, errors: number): void {
    const values = valuesOf(owner);
    this.#conditions.observe(values, seconds);
    if (errors > 0) this.#conditionErrors.add(values, errors);
  }

  /** Counts a webhook that is not asked because a match condition is false. */
  excluded(owner: ConditionOwner): void {
    this.#exclusions.add(valuesOf(owner));
  }

  /** Counts a validation that failed; `action`: `deny`, `audit`, `warn`, or `allow` for an error that is ignored. */
  validation({ policy, binding, error, seconds }: PolicyCheck, action: string): void {
    const values = [action, errorType(error), policy, binding];
    this.#validating.add(values);
    this.#validatingTimes.observe(values, seconds);
  }

  mutation({ policy, binding, error, seconds }: PolicyCheck): void {
    const values = [errorType(error), policy, binding];
    this.#mutating.add(values);
    this.#mutatingTimes.observe(values, seconds);
  }

  families(): (Series | Histogram | Summary)[] {
    return [
      this.#plugins,
      this.#conditionErrors,
      this.#conditions,
      this.#exclusions,
      this.#steps,
      this.#stepSummary,
      ...this.webhooks.families(),
      this.#mutatingTimes,
      this.#mutating,
      this.#validatingTimes,
      this.#validating,
      ...this.podSecurity.families(),
    ];
  }
}
