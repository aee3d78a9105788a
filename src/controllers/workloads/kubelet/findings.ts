/** The results of the kubelet's checks, and the reads that they need. */
import type { Problem } from '../../../apiserver/resources/pod-warnings.ts';
import { at, mapOf, text } from '../../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { quote } from '../../../machinery/status/status.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';

/** Its reason and message are those of the kubelet's event. */
export interface Finding extends Problem {
  /** What a kubelet does with the pod, or with the container. */
  effect: 'reject' | 'hold-pod' | 'hold-container' | 'crash' | 'never-started' | 'never-ready' | 'none';
  /**
   * Only a strict simulation has the effect: a Job, an operator or a kubelet's configuration may remove the cause, or a
   * release ran such a pod.
   */
  isUncertain?: boolean;
  container?: string;
  /** The container suffers from a fault in one of the pod's volumes. */
  isOfVolume?: boolean;
  /** The state of a container that is held. */
  waiting?: Problem;
}

export type Describe = (cause: string) => Finding;

/** A check of another object. */
interface Lookup {
  resource: Resource;
  name: string;
  judge(object: KubeObject | undefined): Check;
}

/** A check of objects whose names are not known. */
type Search = (cluster: ControllerClient) => Promise<Finding | undefined>;

/** Undefined if it has passed. */
export type Check = Finding | Lookup | Search | undefined;

/** The name of a field, as in `secretKeyRef`. */
export type DataKind = 'secret' | 'configMap';
export const DATA_KINDS: readonly DataKind[] = ['secret', 'configMap'];

/** Checks a reference to a Secret or ConfigMap. `keyError` says what an existing one lacks. */
export function dataCheck(
  kind: DataKind,
  reference: JsonValue | undefined,
  describe: Describe,
  keyError?: (object: KubeObject) => string | undefined,
): Check {
  if (reference === undefined || at(reference, 'optional') === true) return undefined;
  const name = text(at(reference, 'name') ?? at(reference, 'secretName'));
  const judge = (object: KubeObject | undefined): Check => {
    const cause = object === undefined ? `${kind.toLowerCase()} ${quote(name)} not found` : keyError?.(object);
    return cause === undefined ? undefined : { ...describe(cause), isUncertain: true };
  };
  return { resource: core(`${kind.toLowerCase()}s`), name, judge };
}

export const hasKey = (map: JsonValue | undefined, key: JsonValue | undefined): boolean =>
  Object.hasOwn(mapOf(map), text(key));

const isLookup = (check: Check): check is Lookup => typeof check === 'object' && 'judge' in check;
const READS_PER_PAUSE = 16;

/** Reads each object once, and keeps none. The findings are in the order of the checks. */
export async function evaluate(
  cluster: ControllerClient,
  namespace: string,
  checks: readonly Check[],
): Promise<Finding[]> {
  const lookups = checks.flatMap((check, index) => (isLookup(check) ? [{ ...check, index }] : []));
  if (lookups.length === 0) {
    const findings: (Finding | undefined)[] = [];
    for (const check of checks)
      findings.push(typeof check === 'function' ? await check(cluster) : (check as Finding | undefined));
    return findings.filter((finding) => finding !== undefined);
  }
  const results = [...checks];
  let reads = 0;
  for (const group of Map.groupBy(lookups, ({ resource, name }) => `${resource.kind}/${name}`).values()) {
    if (++reads % READS_PER_PAUSE === 0) await cluster.pause();
    const { resource, name } = group[0]!;
    const object = await cluster.get(resource, resource.namespaced ? namespace : '', name);
    await cluster.meter.measure(() => {
      for (const { index, judge } of group) results[index] = judge(object);
    });
  }
  return evaluate(cluster, namespace, results);
}
