/** Which DeviceTaintRules select a device. */
import type { DeviceReference } from '../../../machinery/api/device-id.ts';
import { at, mapOf } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { spend } from '../../../util/work-meter.ts';

/** No name can be this. */
const ANY = '*';

export type RuleFinder = (device: DeviceReference) => KubeObject[];

/** A rule without a selector selects nothing, and one with an empty selector everything. */
export function ruleFinder(rules: readonly KubeObject[]): RuleFinder {
  const selecting = rules.filter((rule) => at(rule, 'spec', 'deviceSelector') !== undefined);
  if (selecting.length === 0) return () => [];
  const bySelector = Map.groupBy(selecting, (rule) => {
    const { driver = ANY, pool = ANY, device = ANY } = mapOf(at(rule, 'spec', 'deviceSelector'));
    return `${driver} ${pool} ${device}`;
  });
  return ({ driver, pool, device }) => {
    const keys = [driver, ANY].flatMap((a) => [pool, ANY].flatMap((b) => [device, ANY].map((c) => `${a} ${b} ${c}`)));
    const found = keys.flatMap((key) => bySelector.get(key) ?? []);
    spend(200 + 10 * found.length);
    return found;
  };
}

export const taintOf = (rule: KubeObject): JsonObject => mapOf(at(rule, 'spec', 'taint'));
