/** What `cluster update` is about to do that its flags do not say. */

import { keptProtections, protect } from '../../apiserver/config/protections.ts';
import { type ClusterObject, type ClusterSpec, isDeletionProtected } from '../../apiserver/tenants/cluster-resource.ts';
import { nodesWarning } from '../../apiserver/tenants/node-hosts.ts';
import { expiryWarning } from '../../apiserver/tenants/ttl.ts';
import { droppedPaths, droppedSettingsWarning } from '../shared/dropped-settings.ts';

export function updateWarnings(before: ClusterObject, spec: ClusterSpec, now: Date): string[] {
  return [
    expiryWarning(before, spec, now),
    settingsWarning(before, spec),
    limitsWarning(before, spec),
    egressWarning(before, spec),
    // The server refuses to remove the nodes of a protected cluster.
    isDeletionProtected(before) ? undefined : nodesWarning(before, spec),
  ].filter((warning) => warning !== undefined);
}

/** The server keeps the Service range and the protections of a copy. */
function settingsWarning(
  { metadata, spec, status }: ClusterObject,
  { settings = {} }: ClusterSpec,
): string | undefined {
  const { flags, serviceClusterIPRange: _, ...stored } = spec.settings ?? {};
  const after = protect(settings, keptProtections(stored, status?.protections), settings);
  return droppedSettingsWarning(metadata.name, droppedPaths(stored, after), flags as Record<string, string>);
}

function limitsWarning({ metadata, spec }: ClusterObject, { limits = {} }: ClusterSpec): string | undefined {
  const dropped = Object.entries(spec.limits ?? {}).filter(([name]) => !Object.hasOwn(limits, name));
  if (dropped.length === 0) return undefined;
  return `this resets limits of cluster ${metadata.name}: ${dropped.map((pair) => pair.join('=')).join(', ')}.`;
}

/** `--allow-egress` is easily taken to add to the list. */
function egressWarning({ metadata, spec }: ClusterObject, { egress }: ClusterSpec): string | undefined {
  const dropped = spec.egress?.allow?.filter((destination) => egress?.allow?.includes(destination) === false) ?? [];
  if (dropped.length === 0) return undefined;
  return `--allow-egress replaces the list, so cluster ${metadata.name} may no longer call ${dropped.join(', ')}.`;
}
