import { isEnabled } from '../../machinery/api/features.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { withDecisions } from '../../machinery/cel/expressions.ts';
import type { Decisions } from '../../machinery/cel/library/authorizer.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';
import type { StatusError } from '../../machinery/status/status.ts';
import { ownValue } from '../../util/own.ts';
import { spend } from '../../util/work-meter.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import type { BoundPolicy } from '../policy/admission-policies.ts';
import { refusal } from './chain.ts';
import { NamespaceReader } from './matching/match.ts';
import { bindingsOf, deciderOf } from './policies/inputs.ts';
import {
  hasNamespaceObject,
  type Invocation,
  ignoresFailures,
  invocations,
  policiesFor,
} from './policies/invocations.ts';
import {
  actionsOf,
  askPolicy,
  type CompiledPolicy,
  compiledPolicy,
  type Denial,
  type Findings,
  failed,
} from './policies/validating.ts';
import { admissionWork, INVOCATION_STEPS } from './policies/work.ts';
import { type Versioned, versioned } from './versions.ts';

const CODES: Readonly<Record<string, number>> = {
  Forbidden: 403,
  Unauthorized: 401,
  RequestEntityTooLarge: 413,
  Invalid: 422,
};
const FAILURE_KEY = 'validation.policy.admission.k8s.io/validation_failure';
const MAX_AUDITED_FAILURES = 50;

/** A refusal, as the first policy that denies tells it. */
interface Refusal {
  policy: string;
  binding: string | undefined;
  message: string;
  reason: string;
}

function denial(attributes: Attributes, { policy, binding, message, reason }: Refusal): StatusError {
  const by = binding === undefined ? `'${policy}'` : `'${policy}' with binding '${binding}'`;
  const why = `ValidatingAdmissionPolicy ${by} denied request: ${message}`;
  const error = refusal(attributes, why, [{ message: why }]);
  error.status.reason = reason;
  error.status.code = ownValue(CODES, reason) ?? 422;
  return error;
}

/** Asks policies about one request. */
class Inquiry {
  readonly refusals: Refusal[] = [];
  readonly #attributes: Attributes;
  readonly #namespace: NamespaceReader;
  readonly #decisions: Decisions = new Map();
  readonly #audited: JsonObject[] = [];
  readonly #versions = new Map<string, Versioned>();
  /** Values of audit annotations, by policy and key. */
  readonly #annotations = new Map<string, Set<string>>();

  constructor(attributes: Attributes, namespace: NamespaceReader) {
    this.#attributes = attributes;
    this.#namespace = namespace;
  }

  async ask(invocation: Invocation): Promise<void> {
    const { policy, binding, row } = invocation;
    const attributes = this.#attributes;
    const ignores = ignoresFailures(policy);
    const compiled = admissionWork<CompiledPolicy | string>(
      attributes,
      () => compiledPolicy(policy),
      (why) => why,
    );
    // Upstream always needs the namespace. A write saves that read unless an expression uses it.
    const wantsNamespace =
      attributes.operation === 'CONNECT' || (typeof compiled !== 'string' && compiled.usesNamespace);
    const namespace = wantsNamespace && hasNamespaceObject(attributes) ? await this.#namespace.read() : undefined;
    const objects = this.#versions.get(row.groupVersion) ?? (await versioned(attributes, row));
    this.#versions.set(row.groupVersion, objects);
    for (const params of invocation.params) {
      const started = Date.now();
      const input = { attributes, row, objects, params, namespace, decisions: this.#decisions };
      const evaluate = (): Findings => {
        spend(INVOCATION_STEPS);
        if (typeof compiled === 'string') return failed(compiled, ignores);
        return askPolicy(compiled, bindingsOf(input), ignores, attributes, row);
      };
      const findings = await withDecisions(this.#decisions, deciderOf(attributes.ctx), () =>
        admissionWork(attributes, evaluate, (why) => failed(why, ignores)),
      );
      this.#take(invocation, findings, binding.metadata.name ?? '');
      this.#count(invocation, findings, (Date.now() - started) / 1000);
    }
  }

  #take({ policy, binding }: Invocation, findings: Findings, bindingName: string): void {
    const policyName = policy.metadata.name ?? '';
    const actions = actionsOf(binding);
    const deny = (message: string, reason: string) =>
      this.refusals.push({ policy: policyName, binding: bindingName, message, reason });
    for (const denial of findings.denials) {
      if (actions.includes('Deny')) deny(denial.message, denial.reason);
      if (actions.includes('Audit')) this.#audit({ policyName, bindingName, actions, denial });
      if (actions.includes('Warn')) {
        const by = `ValidatingAdmissionPolicy '${policyName}' with binding '${bindingName}'`;
        this.#attributes.ctx.warnings.push(`Validation failed for ${by}: ${denial.message}`);
      }
    }
    for (const { key, value } of findings.annotations) {
      const name = `${policyName}/${key}`;
      const values = this.#annotations.get(name) ?? new Set();
      this.#annotations.set(name, values.add(value));
    }
    for (const message of findings.annotationFaults) deny(message, 'Invalid');
  }

  /** Counts what failed in the metrics, once for each thing that was done about it. */
  #count({ policy, binding }: Invocation, { denials, ignored, annotationFaults }: Findings, seconds: number): void {
    const { admissionMetrics: metrics } = this.#attributes.ctx;
    if (metrics === undefined) return;
    const check = { policy: policy.metadata.name ?? '', binding: binding.metadata.name ?? '', seconds };
    for (const error of ignored) metrics.validation({ ...check, error }, 'allow');
    for (const { message: error } of denials) {
      for (const action of actionsOf(binding)) metrics.validation({ ...check, error }, String(action).toLowerCase());
    }
    for (const error of annotationFaults) metrics.validation({ ...check, error }, 'deny');
  }

  #audit(failure: { policyName: string; bindingName: string; actions: readonly unknown[]; denial: Denial }): void {
    const { policyName, bindingName, actions, denial } = failure;
    const limit = isEnabled(this.#attributes.ctx.config, 'AllPolicyFailuresAudited') ? MAX_AUDITED_FAILURES : 1;
    if (this.#audited.length === limit) return;
    this.#audited.push({
      message: denial.message,
      policy: policyName,
      binding: bindingName,
      expressionIndex: denial.index,
      validationActions: [...actions] as string[],
    });
  }

  publish(): void {
    const { annotate } = this.#attributes.ctx;
    if (this.#audited.length > 0) annotate?.(FAILURE_KEY, stringifyJson(this.#audited));
    for (const [key, values] of this.#annotations) annotate?.(key, [...values].join(', '));
  }
}

async function askAll(policies: readonly BoundPolicy[], attributes: Attributes): Promise<void> {
  const namespace = new NamespaceReader(attributes);
  const inquiry = new Inquiry(attributes, namespace);
  for (const one of await invocations(policies, attributes, namespace)) {
    if ('params' in one) await inquiry.ask(one);
    else if (!ignoresFailures(one.policy)) {
      const [policy, binding] = [one.policy.metadata.name ?? '', one.binding?.metadata.name];
      inquiry.refusals.push({ policy, binding, message: one.message, reason: 'Invalid' });
    }
  }
  inquiry.publish();
  const [first] = inquiry.refusals;
  if (first !== undefined) throw denial(attributes, first);
}

/** ValidatingAdmissionPolicies: refuses, warns about and audits what their expressions do not hold for. */
export const validatingAdmissionPolicy: Plugin = {
  name: 'ValidatingAdmissionPolicy',
  operations: ['CREATE', 'UPDATE', 'DELETE', 'CONNECT'],
  validate: (attributes) => {
    const policies = policiesFor(attributes, 'validating');
    return policies.length === 0 ? undefined : askAll(policies, attributes);
  },
};
