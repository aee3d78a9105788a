/** When the NoExecute taints of devices evict which pods. */
import { deviceId } from '../../../machinery/api/device-id.ts';
import { at, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { tolerates } from '../placement.ts';
import type { Claim } from './objects.ts';
import { type RuleFinder, taintOf } from './taints.ts';

/** No alarm is set further ahead. */
const FOREVER_MS = 20 * 365 * 86_400_000;

/** A taint, and the slice or rule that it comes from. */
export interface Taint {
  taint: JsonObject;
  source: KubeObject;
}

/** A bound pod with claims. */
export interface Consumer {
  metadata: { namespace: string; name: string; uid: string };
  /** The storage keys of its claims. */
  claims: string[];
}

export interface Eviction {
  pod: Consumer;
  at: number;
  /** The slice or rule that sets that time. */
  cause: KubeObject;
  /** All slices and rules whose taints limit the pod's stay. */
  sources: Set<KubeObject>;
}

export interface PublishedDevice {
  driver: string;
  pool: string;
  device: string;
  taints: Taint[];
}

/** Those of each pool's latest generation. */
export function* publishedDevices(slices: readonly KubeObject[]): Sliced<PublishedDevice[]> {
  const generationOf = (slice: KubeObject): number => int(at(slice, 'spec', 'pool', 'generation'));
  const poolOf = ({ spec }: KubeObject): string => `${at(spec, 'driver')}/${at(spec, 'pool', 'name')}`;
  const devices: PublishedDevice[] = [];
  for (const ofPool of Map.groupBy(slices, poolOf).values()) {
    const latest = ofPool.reduce((most, slice) => Math.max(most, generationOf(slice)), -Infinity);
    for (const source of ofPool.filter((slice) => generationOf(slice) === latest)) {
      const spec = mapOf(source.spec);
      const [driver, pool] = [text(spec.driver), text(at(spec, 'pool', 'name'))];
      yield 100 + 30 * objects(spec.devices).length;
      for (const { name, taints } of objects(spec.devices))
        devices.push({ driver, pool, device: text(name), taints: objects(taints).map((taint) => ({ taint, source })) });
    }
  }
  return devices;
}

/** As upstream, only a toleration that names the effect counts here. */
function evictionTime(taint: JsonObject, tolerations: readonly JsonObject[]): number {
  const covering = tolerations.filter((one) => one.effect === 'NoExecute' && tolerates(one, taint, undefined));
  if (covering.some(({ tolerationSeconds }) => tolerationSeconds === undefined)) return Infinity;
  const delays = covering.map(({ tolerationSeconds }) => Math.max(0, int(tolerationSeconds) * 1000));
  const delay = delays.length > 0 ? Math.min(...delays) : 0;
  return delay < FOREVER_MS ? (Date.parse(text(taint.timeAdded)) || 0) + delay : Infinity;
}

/** `published` has the NoExecute taints by device. The rules count as NoExecute, whatever their effect. */
export function* planEvictions(
  consumers: Iterable<Consumer>,
  claims: ReadonlyMap<string, Claim>,
  published: ReadonlyMap<string, readonly Taint[]>,
  rulesOf: RuleFinder,
): Sliced<Eviction[]> {
  const evictions: Eviction[] = [];
  for (const pod of consumers) {
    yield 50 * pod.claims.length;
    const reserved = pod.claims
      .map((key) => claims.get(key))
      .filter((one) => one?.consumers.includes(pod.metadata.uid));
    let [time, cause]: [number, KubeObject | undefined] = [Infinity, undefined];
    const sources = new Set<KubeObject>();
    for (const result of reserved.flatMap((claim) => claim!.allocation?.results ?? [])) {
      yield 30;
      const ofRules = rulesOf(result).map((source) => ({ source, taint: { ...taintOf(source), effect: 'NoExecute' } }));
      for (const { taint, source } of [...(published.get(deviceId(result)) ?? []), ...ofRules]) {
        yield 100 + 10 * objects(result.tolerations).length;
        const due = evictionTime(taint, objects(result.tolerations));
        if (due < Infinity) sources.add(source);
        if (due < time) [time, cause] = [due, source];
      }
    }
    if (cause !== undefined) evictions.push({ pod, at: time, cause, sources });
  }
  return evictions;
}
