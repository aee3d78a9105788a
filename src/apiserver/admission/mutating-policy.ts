import { mapOf } from '../../machinery/api/fields.ts';
import { type KubeObject, omitEmpty } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { builtinKind, type KindType } from '../../machinery/apply/kind-type.ts';
import { type Bindings, withDecisions } from '../../machinery/cel/expressions.ts';
import type { Decisions } from '../../machinery/cel/library/authorizer.ts';
import type { StatusError } from '../../machinery/status/status.ts';
import { spend } from '../../util/work-meter.ts';
import { type Attributes, type Plugin, Reinvocation } from '../context/context.ts';
import type { BoundPolicy } from '../policy/admission-policies.ts';
import { expectedOf } from '../resources/endpoint.ts';
import { kindTypeOf } from '../resources/managers.ts';
import { refusal } from './chain.ts';
import { NamespaceReader } from './matching/match.ts';
import { takePatched } from './patched.ts';
import { conditionsHold } from './policies/compiled.ts';
import { bindingsOf, deciderOf } from './policies/inputs.ts';
import {
  hasNamespaceObject,
  type Invocation,
  ignoresFailures,
  invocations,
  type Misconfigured,
  policiesFor,
} from './policies/invocations.ts';
import {
  type CompiledMutations,
  compiledMutations,
  MutationFault,
  mutated,
  valueMadeBy,
} from './policies/mutations.ts';
import { admissionWork, INVOCATION_STEPS } from './policies/work.ts';
import { Rounds } from './rounds.ts';
import { type Versioned, versioned } from './versions.ts';

const NAME = 'MutatingAdmissionPolicy';
const MAX_REFUSALS = 100;

/** What a policy could not do, which refuses the request unless its failure policy is Ignore. */
interface Refusal {
  message: string;
  /** A policy or binding that cannot be applied leaves the reason as it is. */
  reason: 'Invalid' | 'Forbidden';
}

const nameOf = ({ metadata }: KubeObject) => metadata.name ?? '';

function refusalOf({ policy, binding }: Pick<Misconfigured, 'policy' | 'binding'>, why: string): string {
  if (binding === undefined) return `policy ${JSON.stringify(nameOf(policy))} denied request: ${why}`;
  return `policy '${nameOf(policy)}' with binding '${nameOf(binding)}' denied request: ${why}`;
}

function refuse(attributes: Attributes, refusals: readonly Refusal[]): StatusError {
  const { message, reason } = refusals[0]!;
  const causes = refusals.map((refusal) => ({ message: refusal.message }));
  const error = refusal(attributes, '', causes);
  error.status.message = message;
  error.status.reason = reason;
  return error;
}

/** The merge type of the objects of an endpoint. */
function mergeTypeOf(row: Resource, subresource: string): KindType {
  const { group, version, kind, custom } = expectedOf(row, subresource);
  const groupVersion = group === '' ? version : `${group}/${version}`;
  return custom ? kindTypeOf(row) : (builtinKind(groupVersion, kind, row.release) ?? kindTypeOf(row));
}

/** Lets policies change the object of one request. */
class Round {
  readonly refusals: Refusal[] = [];
  readonly #attributes: Attributes;
  readonly #namespace: NamespaceReader;
  readonly #reinvocation: Reinvocation;
  readonly #rounds: Rounds;
  readonly #decisions: Decisions = new Map();
  /** The objects as they are now, by the version that they were converted to: a webhook may have to be asked for it. */
  readonly #versions = new Map<string, Versioned>();

  constructor(attributes: Attributes, reinvocation: Reinvocation, namespace: NamespaceReader) {
    this.#attributes = attributes;
    this.#namespace = namespace;
    this.#reinvocation = reinvocation;
    this.#rounds = reinvocation.stateOf(NAME, () => new Rounds());
  }

  async run(all: readonly (Invocation | Misconfigured)[]): Promise<void> {
    const rounds = this.#rounds;
    if (this.#reinvocation.isSecond && rounds.hasChanged(this.#attributes.object)) rounds.changed();
    let patched = false;
    for (const one of all) {
      if (!('params' in one)) this.#fail(one, one.message, 'Forbidden');
      else for (const params of one.params) patched = (await this.#tryInvoke(one, params)) || patched;
    }
    if (patched) this.#changed();
    rounds.leave(this.#attributes.object);
  }

  #changed(): void {
    this.#rounds.changed();
    this.#reinvocation.want();
  }

  #fail(of: Pick<Misconfigured, 'policy' | 'binding'>, why: string, reason: Refusal['reason']): void {
    if (ignoresFailures(of.policy) || this.refusals.length >= MAX_REFUSALS) return;
    this.refusals.push({ message: refusalOf(of, why), reason });
  }

  async #objects(row: Resource): Promise<Versioned> {
    const known = this.#versions.get(row.groupVersion);
    if (known !== undefined) return known;
    const made = await versioned(this.#attributes, row);
    this.#versions.set(row.groupVersion, made);
    return made;
  }

  /** Evaluates what may ask the authorizer. `make` is given the variables as they are now. */
  #evaluate<T>(bindings: Bindings, make: (bindings: Bindings) => T): Promise<T> {
    return withDecisions(this.#decisions, deciderOf(this.#attributes.ctx), () => this.#work(() => make(bindings)));
  }

  /** Throws a {@link MutationFault} at a limit. */
  #work<T>(work: () => T): T {
    const counted = (): T => {
      spend(INVOCATION_STEPS);
      return work();
    };
    return admissionWork(this.#attributes, counted, (why) => {
      throw new MutationFault(why);
    });
  }

  async #tryInvoke(invocation: Invocation, params: KubeObject | undefined): Promise<boolean> {
    try {
      return await this.#invoke(invocation, params);
    } catch (error) {
      if (!(error instanceof MutationFault)) throw error;
      this.#fail(invocation, error.message, 'Invalid');
      return false;
    }
  }

  /** Makes the mutations of one policy with one set of params; tells whether there were any. */
  async #invoke(invocation: Invocation, params: KubeObject | undefined): Promise<boolean> {
    const { policy, binding, row } = invocation;
    const compiled = this.#work(() => compiledMutations(policy));
    const wantsNamespace = compiled.usesNamespace && hasNamespaceObject(this.#attributes);
    const namespace = wantsNamespace ? await this.#namespace.read() : undefined;
    const bindings = async () => {
      const objects = await this.#objects(row);
      // Mutations see typed objects only once conditions have.
      const untyped = compiled.conditions.length === 0;
      return bindingsOf({
        attributes: this.#attributes,
        row,
        objects,
        params,
        namespace,
        decisions: this.#decisions,
        untyped,
      });
    };
    const verdict = await this.#evaluate(await bindings(), (given) =>
      conditionsHold(compiled, given, this.#attributes, row),
    );
    if ('error' in verdict) this.#fail(invocation, verdict.error, 'Invalid');
    if ('error' in verdict || !verdict.matches) return false;
    const param = params === undefined ? '' : `${params.metadata.namespace ?? ''}/${nameOf(params)}`;
    const id = [nameOf(policy), nameOf(binding), param].join('|');
    if (this.#reinvocation.isSecond && !this.#rounds.isDue(id)) return false;
    const { made, changed } = await this.#mutate(invocation, compiled, bindings);
    if (changed) this.#changed();
    if (mapOf(policy.spec).reinvocationPolicy === 'IfNeeded') this.#rounds.called(id);
    return made;
  }

  /** Counts one mutation in the metrics when it is over; `error`: why it could not be made. */
  #counter({ policy, binding }: Invocation): (error: string | undefined) => void {
    const started = Date.now();
    const { admissionMetrics: metrics } = this.#attributes.ctx;
    const check = { policy: nameOf(policy), binding: nameOf(binding) };
    return (error) => metrics?.mutation({ ...check, error, seconds: (Date.now() - started) / 1000 });
  }

  async #mutate(
    invocation: Invocation,
    compiled: CompiledMutations,
    bindings: () => Promise<Bindings>,
  ): Promise<{ made: boolean; changed: boolean }> {
    const { row } = invocation;
    const attributes = this.#attributes;
    let [made, changed] = [false, false];
    for (const mutation of compiled.mutations) {
      const { object } = attributes;
      if (object === undefined) continue;
      const count = this.#counter(invocation);
      try {
        const value = await this.#evaluate(await bindings(), (given) => valueMadeBy(mutation, compiled, given));
        const given = attributes.operation === 'CONNECT' ? omitEmpty(object) : (await this.#objects(row)).object!;
        const patched = this.#work(() => mutated(mutation, value, given, mergeTypeOf(row, attributes.subresource)));
        changed = (await takePatched(attributes, row, given, patched, true)) || changed;
        this.#versions.clear();
        made = true;
        count(undefined);
      } catch (error) {
        if (!(error instanceof MutationFault)) throw error;
        count(error.message);
        this.#fail(invocation, error.message, 'Invalid');
      }
    }
    return { made, changed };
  }
}

async function mutate(policies: readonly BoundPolicy[], attributes: Attributes): Promise<void> {
  const namespace = new NamespaceReader(attributes);
  const all = await invocations(policies, attributes, namespace);
  if (all.length === 0) return;
  attributes.reinvocation ??= new Reinvocation();
  const round = new Round(attributes, attributes.reinvocation, namespace);
  await round.run(all);
  if (round.refusals.length > 0) throw refuse(attributes, round.refusals);
}

/** MutatingAdmissionPolicies: change objects by what their expressions make. */
export const mutatingAdmissionPolicy: Plugin = {
  name: NAME,
  operations: ['CREATE', 'UPDATE', 'CONNECT'],
  admit: (attributes) => {
    const policies = policiesFor(attributes, 'mutating');
    return policies.length === 0 ? undefined : mutate(policies, attributes);
  },
};
