/** Reads an HTTPRoute by itself, before its parents and Services are known. */
import * as v from 'valibot';
import { at, list, present, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../../machinery/meta/gateway.ts';
import { sum } from '../../../util/counts.ts';
import { spend, type WorkMeter } from '../../../util/work-meter.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { readOwnAnnotations, type Unhonored } from '../protections.ts';
import { readFilters } from './filter-specs.ts';
import { type MatchSpec, type Remarks, readMatch } from './matches.ts';
import * as schemas from './schemas.ts';
import type { Filters, HttpRule } from './types.ts';

const RULE_STEPS = 2_000;
const UNIT_MS = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };
/** The agent ends a request that is silent for this long. */
const IDLE_MS = 120_000;
/** A longer timeout counts as none. */
const MAX_TIMEOUT_MS = 24 * UNIT_MS.h;

export type ParentRef = v.InferOutput<typeof schemas.parentRef>;

export interface BackendSpec extends Omit<v.InferOutput<typeof schemas.backendRef>, 'filters' | 'namespace'> {
  namespace: string;
  filters: Filters;
}

export interface RuleSpec extends Omit<HttpRule, 'backends'> {
  /** Empty if it has none. */
  name: string;
  matches: MatchSpec[];
  backends: BackendSpec[];
}

/** What policies select an object by. */
export interface Identity {
  namespace: string;
  name: string;
  labels: Readonly<Record<string, string>>;
}

export interface RouteSpec extends Identity {
  createdAt: string;
  /** An empty one stands for no hostnames. */
  hosts: string[];
  rules: RuleSpec[];
  annotations: Unhonored;
  servesUnprotected: boolean;
  /** What is served regardless. */
  problems: Problem[];
}

export const identityOf = ({ metadata: { namespace = '', name = '', labels = {} } }: KubeObject): Identity => ({
  namespace,
  name,
  labels,
});

export const ignored = (message: string): Problem => ({ reason: 'UnsupportedField', message });

/** The references to Gateways, as they are written. */
export const parentRefsOf = (route: KubeObject): ParentRef[] =>
  list(at(route, 'spec', 'parentRefs'))
    .slice(0, 32)
    .flatMap((one) => schemas.read(v.object(schemas.parentRef.entries), one, '', []) ?? [])
    .filter(({ group, kind }) => group === GATEWAY_GROUP && kind === 'Gateway');

/** An empty one stands for no hostnames. If any is invalid, all rules are refused. */
export function hostsOf(route: KubeObject): string[] {
  const hosts = texts(at(route, 'spec', 'hostnames'))
    .slice(0, 16)
    .filter((one) => v.is(schemas.hostname, one));
  return hosts.length > 0 ? [...new Set(hosts)] : [''];
}

function millisecondsOf(duration: string | undefined, { notes }: Remarks): number {
  if (duration === undefined) return 0;
  const parts = [...duration.matchAll(/(\d{1,5})(h|ms|m|s)/g)];
  const total = sum(parts.map(([, count, unit]) => Number(count) * UNIT_MS[unit as keyof typeof UNIT_MS]));
  if (total === 0 || total > IDLE_MS)
    notes.push('allows requests more than 2 minutes, but the edge ends one that is silent for that long');
  return total > MAX_TIMEOUT_MS ? 0 : total;
}

function readRule(given: JsonValue, position: number, namespace: string, remarks: Remarks): RuleSpec {
  const { faults, notes } = remarks;
  const rule = schemas.read(schemas.rule, given, '', faults);
  const written = list(at(given, 'matches'));
  const matches = (written.length > 0 ? written : [{}]).map((one) => readMatch(one, remarks));
  const filters = readFilters(rule?.filters ?? [], remarks);
  const backends = (rule?.backendRefs ?? []).map((one) => ({
    ...one,
    namespace: one.namespace ?? namespace,
    filters: readFilters(one.filters, remarks),
  }));
  spend(RULE_STEPS * (1 + backends.length));
  const changes = [filters, ...backends.map((one) => one.filters)].flatMap((one) => [one.redirect, one.rewrite]);
  if (changes.some((one) => one?.path?.replaces === 'prefix') && matches.some(({ type }) => type !== 'Prefix'))
    faults.push('has ReplacePrefixMatch with a match that is no PathPrefix');
  for (const field of ['retry', 'sessionPersistence'])
    if (present(at(given, field))) notes.push(`is served without its ${field}, which is not supported`);
  const [request = 0, backendRequest = 0] = [rule?.timeouts?.request, rule?.timeouts?.backendRequest].map((one) =>
    millisecondsOf(one, remarks),
  );
  const name = text(at(given, 'name'));
  const title = `rule ${name ? schemas.quoted(name) : position + 1}`;
  const refusal = faults.length > 0 ? `${title} ${faults[0]}` : undefined;
  return { name, title, matches, filters, backends, timeouts: { request, backendRequest }, refusal };
}

/** `meter`: bounds the work on patterns for several routes together. */
export function readRoute(route: KubeObject, meter: WorkMeter): RouteSpec {
  const [identity, general, problems] = [identityOf(route), [] as string[], [] as Problem[]];
  schemas.read(schemas.routeSpec, route.spec ?? {}, 'spec', general);
  const written = list(at(route, 'spec', 'rules'));
  const rules = (written.length > 0 ? written : [{}]).map((one, i) => {
    const faults = general.map((fault) => `belongs to a route that ${fault}`);
    const remarks: Remarks = { faults, notes: [], meter };
    const rule = readRule(one, i, identity.namespace, remarks);
    problems.push(...remarks.notes.map((note) => ignored(`${rule.title} ${note}`)));
    return rule;
  });
  if (![undefined, 'None'].includes(at(route, 'spec', 'useDefaultGateways') as string))
    problems.push(ignored('useDefaultGateways is ignored: name the parent in parentRefs'));
  return {
    ...identity,
    ...readOwnAnnotations(route),
    createdAt: text(route.metadata.creationTimestamp),
    hosts: hostsOf(route),
    rules,
    problems,
  };
}
