/** Compiles the Ingresses, HTTPRoutes and Gateways of a namespace into one routing table. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { ingressClassOf, isEdgeClass } from '../../machinery/meta/ingress.ts';
import type { StoredRecord } from '../../protocol/storage/keyspace.ts';
import { sum } from '../../util/counts.ts';
import { spend } from '../../util/work-meter.ts';
import type { Config } from '../config/index.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { mergeCanaries } from './canaries.ts';
import { type Attached, NOTHING_ATTACHED, type Parents, readAttached, tooLarge } from './gateway/attached.ts';
import type { GatewayKinds } from './gateway/kinds.ts';
import { type Placed, placeRoutes } from './gateway/placement.ts';
import { readReferences } from './gateway/references.ts';
import { newPatternMeter } from './patterns.ts';
import { MAX_ROUTE_BYTES, MAX_RULES, type Plan, planIngress, ruleCountOf, serviceNamesOf, TOO_LARGE } from './plan.ts';
import { decoded, type RecordReader, TooLarge } from './route-records.ts';
import { addIngress, emptyRules, type Rules } from './rules.ts';
import { readServices } from './service-records.ts';
import { ITEM_BYTES, type Services } from './services.ts';

/** For each route without a host that a canary is merged into. */
const PRIMARY_BYTES = 40;
/** For the options of an Ingress, besides their text. */
const PLAN_BYTES = 500;
/** The memory of what is read from an HTTPRoute, for each character of its spec. */
const SPEC_COPIES = 3;
/** A rule takes as much memory as this many backends, also if its spec is empty. */
const RULE_ITEMS = 2;
const TOO_MUCH = `they exceed ${MAX_RULES} hosts and paths, or ${MAX_ROUTE_BYTES >> 20} MiB with their Services, EndpointSlices and policies, or have too many backends, endpoints or annotations`;

export interface Table extends Rules {
  namespace: string;
  hasSeveralNames: boolean;
  /** The Services that the rules name, whether or not they exist. */
  named: string[];
  services: Services;
  /** Estimated memory of the text in paths, annotations, conditions and filters. */
  textBytes: number;
}

/** The table, and how it came about. The edge keeps only the table. */
export interface Compiled {
  table: Table;
  attached: Attached;
  placed: Placed;
  /** By the name of an Ingress. */
  plans: ReadonlyMap<string, Plan>;
}

/** Those of the edge's classes. */
function servedIngresses(records: readonly StoredRecord[], classes: readonly StoredRecord[]): KubeObject[] {
  const byName = new Map(classes.map(decoded).map((each) => [each.metadata.name, each]));
  let count = 0;
  return records.flatMap((record) => {
    const ingress = decoded(record);
    if (!isEdgeClass(ingressClassOf(ingress), byName.get(ingressClassOf(ingress)))) return [];
    count += ruleCountOf(ingress);
    if (count > MAX_RULES) throw new TooLarge();
    return [ingress];
  });
}

function planIngresses(
  uid: string,
  ingresses: KubeObject[],
  services: Services,
): { rules: Rules; textBytes: number; plans: Compiled['plans'] } {
  const meter = newPatternMeter();
  const steps = meter.steps;
  const plans = new Map(ingresses.map((one) => [one.metadata.name!, planIngress(one, services, meter)]));
  const { canaries, outcomes } = mergeCanaries(plans);
  const rules = { ...emptyRules(), canaries };
  let textBytes = PRIMARY_BYTES * sum(outcomes.values().map(({ hostless }) => hostless?.size ?? 0));
  for (const one of ingresses) {
    const plan = plans.get(one.metadata.name!)!;
    addIngress(rules, uid, one, plan, outcomes.get(one.metadata.name!));
    textBytes += PLAN_BYTES + 2 * JSON.stringify(plan.options).length + sum(plan.routes.map(({ path }) => path.length));
  }
  spend(steps - Math.max(0, meter.steps));
  return { rules, textBytes, plans };
}

/** Throws {@link TooLarge}. */
export const readTable: typeof compile = (reader, config, kinds, ...rest) =>
  compile(reader, config, kinds, ...rest).catch((error: unknown) => {
    // The general message names only Ingresses.
    throw error instanceof TooLarge && error.clause === TOO_LARGE && kinds.rows.size > 0 ? tooLarge(TOO_MUCH) : error;
  });

async function compile(
  reader: RecordReader,
  config: Config,
  kinds: GatewayKinds,
  namespace: string,
  parents?: Parents,
): Promise<Compiled> {
  const [records, classes, attached] = await Promise.all([
    reader.list({ prefix: `/registry/ingress/${namespace}/` }),
    reader.list({ prefix: '/registry/ingressclasses/' }),
    kinds.rows.size > 0 ? readAttached(reader, kinds, namespace, parents) : NOTHING_ATTACHED,
  ]);
  // Decoded Ingresses are not held while the Services are read.
  const ofIngresses = reader.compute(() => servedIngresses(records, classes).flatMap(serviceNamesOf));
  const specs = attached.routes.map(({ spec }) => spec);
  const references = await readReferences(reader, kinds, namespace, specs, attached.gateways.size > 0);
  const named = [...new Set([...ofIngresses, ...references.serviceNames])];
  const serviceRange = config.serviceClusterIPRange;
  const services = await readServices(reader, { home: namespace, names: named, serviceRange });
  return reader.compute(() => {
    const [uid, ingresses] = [originalUidOf(config), servedIngresses(records, classes)];
    const { rules, textBytes, plans } = planIngresses(uid, ingresses, services);
    const room = MAX_RULES - sum(ingresses.map(ruleCountOf));
    const placed = placeRoutes(rules, uid, attached, { ...references, services }, room);
    const hasSeveralNames = new Set(rules.labels.values().flatMap((labels) => labels.values())).size > 1;
    const parts = sum(specs.flatMap((spec) => spec.rules.map((rule) => RULE_ITEMS + rule.backends.length)));
    const routeBytes = SPEC_COPIES * attached.bytes + ITEM_BYTES * parts;
    const table = { ...rules, namespace, named, services, hasSeveralNames, textBytes: textBytes + routeBytes };
    return { table, attached, placed, plans };
  });
}
