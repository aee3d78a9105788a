/** The settings that prevent a change of version. */

import { pluginNames } from '../../apiserver/config/admission/order.ts';
import { type Gate, gateSpecs } from '../../machinery/api/features.ts';
import { at, texts } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { RELEASES } from '../../machinery/api/releases.ts';
import { knownApis } from '../../machinery/api/resource.ts';
import { distanceOf, removedRows, type VersionChange } from './change.ts';

export function stepBlockers(change: VersionChange): string[] {
  const [from, distance] = [change.from.kubernetesVersion, distanceOf(change)];
  if (Math.abs(distance) <= 1) return [];
  const next = RELEASES[RELEASES.indexOf(from) + Math.sign(distance)];
  return [`the version changes by one minor release at a time: go from ${from} to ${next} first`];
}

function gateBlockers({ from, to }: VersionChange): string[] {
  const version = to.kubernetesVersion;
  return Object.entries(to.featureGates).flatMap(([gate, value]) => {
    const spec = gateSpecs(version).get(gate as Gate);
    if (spec === undefined && gateSpecs(from.kubernetesVersion).has(gate as Gate))
      return `feature gate ${gate} does not exist in ${version}: remove it from featureGates`;
    if (spec?.locked && spec.default !== value)
      return `feature gate ${gate} is locked to ${spec.default} in ${version}: remove it from featureGates`;
    return [];
  });
}

/** A wildcard such as `api/beta` asks for whatever the release has, so it prevents nothing. */
function apiBlockers(change: VersionChange): string[] {
  const { kubernetesVersion: version, runtimeConfig } = change.to;
  const keys = removedRows(change).flatMap(({ groupVersion, resource }) => {
    const rows = knownApis(version).get(groupVersion);
    return rows?.has(resource) ? [] : [`${groupVersion}/${resource}`, ...(rows === undefined ? [groupVersion] : [])];
  });
  return [...new Set(keys)]
    .filter((key) => runtimeConfig[key] === true)
    .map((key) => `API ${key} does not exist in ${version}: remove it from runtimeConfig`);
}

function pluginBlockers({ from, to }: VersionChange, settings: JsonObject): string[] {
  const named = ['enable', 'disable'].flatMap((list) => texts(at(settings, 'admissionPlugins', list)));
  const kept = new Set<string>(pluginNames(to.kubernetesVersion));
  return pluginNames(from.kubernetesVersion)
    .filter((name) => named.includes(name) && !kept.has(name))
    .map(
      (name) => `admission plugin ${name} does not exist in ${to.kubernetesVersion}: remove it from admissionPlugins`,
    );
}

/** `invalid` is the first error of the whole configuration under the new release, if it has one. */
export function settingsBlockers(change: VersionChange, settings: object, invalid: string | undefined): string[] {
  const named = [...gateBlockers(change), ...apiBlockers(change), ...pluginBlockers(change, settings as JsonObject)];
  const isNamed =
    invalid === undefined || (named.length > 0 && /featureGates|runtimeConfig|admissionPlugins/.test(invalid));
  const other = isNamed ? [] : [`the settings are invalid in ${change.to.kubernetesVersion}: ${invalid}`];
  return [...stepBlockers(change), ...named, ...other];
}
