/** Finds the policies of other controllers that attach to a route, a Service or a Gateway. The edge enforces none. */
import * as v from 'valibot';
import { at, objects, text, textOr } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { policyTargetsOf } from '../../../machinery/meta/gateway.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Identity } from './route-spec.ts';
import * as schemas from './schemas.ts';

const TARGET_STEPS = 100;

export interface Policy {
  kind: string;
  /** As messages name it, after "the". */
  title: string;
  /** A listener, rule or port. Empty for the whole object. */
  section: string;
}

export type TargetKind = 'HTTPRoute' | 'Service' | 'Gateway' | 'GatewayClass';

/** Whether a policy may attach to an object of another namespace. */
type Permits = (policy: KubeObject, namespace: string) => boolean;

/** One that cannot be read may be meant for any object. */
const selectorOf = (target: JsonObject): JsonObject => (v.is(v.object(schemas.selector.entries), target) ? target : {});

export class Policies {
  /** By `KIND/NAMESPACE/NAME` of the target. A selector has no name. */
  readonly #targets = new Map<string, (Policy & { selector: JsonObject | undefined })[]>();

  /** `namespaces`: those of the objects that will be asked about. */
  add(policy: KubeObject, namespaces: readonly string[], permits: Permits): void {
    const [kind, { name, namespace: own = '' }] = [text(policy.kind), policy.metadata];
    const selectors = new Set(objects(at(policy, 'spec', 'targetSelectors')));
    for (const target of policyTargetsOf(policy)) {
      const selector = selectors.has(target) || !target.name ? selectorOf(target) : undefined;
      // What a selector says about namespaces differs between controllers, so it counts wherever it is permitted.
      const isWide = target.kind === 'GatewayClass' || (!target.namespace && (own === '' || 'namespaces' in target));
      spend(TARGET_STEPS * namespaces.length);
      for (const namespace of isWide ? namespaces : [textOr(target.namespace, own) || own]) {
        if (own !== '' && own !== namespace && !permits(policy, namespace)) continue;
        const key = `${text(target.kind)}/${namespace}/${selector ? '' : text(target.name)}`;
        const title = `${kind} "${own === '' || own === namespace ? name : `${own}/${name}`}"`;
        if (!this.#targets.has(key)) this.#targets.set(key, []);
        this.#targets.get(key)!.push({ kind, title, section: text(target.sectionName), selector });
      }
    }
  }

  of(kind: TargetKind, { namespace, name, labels }: Identity): Policy[] {
    const all = [name, ''].flatMap((one) => this.#targets.get(`${kind}/${namespace}/${one}`) ?? []);
    spend(TARGET_STEPS * all.length);
    return all.filter(({ selector }) => selector === undefined || matchesLabelSelector(selector, labels));
  }
}

/** A policy whose section does not exist holds for all, since it may be meant for any. */
export const forSection = (policies: readonly Policy[], name: string, sections: readonly string[]): Policy[] =>
  policies.filter(({ section }) => section === '' || section === name || !sections.includes(section));
