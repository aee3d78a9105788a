import { clampedBigInt } from '../../util/go-numbers.ts';
import type { KubeObject } from '../api/object.ts';

/** Annotations of apps/v1 that upstream keeps as 64-bit integers, by kind. */
const annotations: ReadonlyMap<string, { key: string; optional: boolean }> = new Map([
  ['Deployment', { key: 'deprecated.deployment.rollback.to', optional: true }],
  ['DaemonSet', { key: 'deprecated.daemonset.template.generation', optional: false }],
]);

/**
 * Writes such an annotation as Go writes the number that it is, in place; an optional one that is empty goes. Gives what
 * upstream says of one that is no number.
 */
export function numberFault(groupVersion: string, kind: string, { metadata }: KubeObject): string | undefined {
  const found = groupVersion === 'apps/v1' ? annotations.get(kind) : undefined;
  const given = found && metadata?.annotations?.[found.key];
  if (found === undefined || given === undefined) return undefined;
  const { [found.key]: _, ...others } = metadata.annotations!;
  if (given === '' && found.optional) {
    if (Object.keys(others).length > 0) metadata.annotations = others;
    else delete metadata.annotations;
    return undefined;
  }
  const value = /^[-+]?\d+$/.test(given) ? clampedBigInt(given) : undefined;
  if (value !== undefined && BigInt.asIntN(64, value) === value) {
    metadata.annotations = { ...metadata.annotations, [found.key]: String(value) };
    return undefined;
  }
  const why = value === undefined ? 'invalid syntax' : 'value out of range';
  const fault = `strconv.ParseInt: parsing ${JSON.stringify(given)}: ${why}`;
  return found.optional ? `failed to parse annotation[${found.key}]=${given} as int64: ${fault}` : fault;
}
