import type { JsonObject } from '../../api/object.ts';
import { podResources } from '../../api/pod-resources.ts';
import { compareQuantities } from '../../api/quantity.ts';
import { has, part, parts, text } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { podResourceNameErrors } from '../shared/resource-names.ts';
import { claimErrors, claimsOf, resourceErrors } from './containers.ts';

/** Causes where the containers of a pod together have more than the pod as a whole. */
function aggregateErrors(spec: JsonObject, at: string): StatusCause[] {
  const own = part(spec, 'resources');
  const { resources: _, ...containers } = spec;
  const all = podResources(containers);
  return (['requests', 'limits'] as const).flatMap((use) =>
    Object.entries(all[use]).flatMap(([name, amount]) => {
      const whole = text(part(own, use)[name]);
      if (whole === '' || (use === 'limits' && !name.startsWith('hugepages-'))) return [];
      if (compareQuantities(amount, whole) <= 0) return [];
      const why = `must be greater than or equal to aggregate container ${use} of ${amount}`;
      return [causes.invalid(`${at}.${use}[${name}]`, whole, why)];
    }),
  );
}

function limitErrors(spec: JsonObject, at: string): StatusCause[] {
  const limits = part(part(spec, 'resources'), 'limits');
  return parts(spec, 'containers').flatMap((container, i) =>
    Object.entries(part(part(container, 'resources'), 'limits')).flatMap(([name, amount]) => {
      const whole = text(limits[name]);
      if (whole === '' || compareQuantities(text(amount), whole) <= 0) return [];
      const why = `must be less than or equal to pod limits of ${whole}`;
      return [causes.invalid(`${at}.containers[${i}][${name}].limits`, amount, why)];
    }),
  );
}

/** Causes in the resources that a pod, whose spec is at a path, has as a whole: its containers share them. */
export function podResourceErrors(spec: JsonObject, path: string): StatusCause[] {
  if (!has(spec, 'resources')) return [];
  const at = `${path}.resources`;
  if (part(spec, 'os').name === 'windows') return [causes.forbidden(at, 'may not be set for a windows pod')];
  const resources = part(spec, 'resources');
  const why = 'claims may not be set for Resources at pod-level';
  return [
    ...(has(resources, 'claims') ? [causes.forbidden(`${at}.claims`, why)] : []),
    ...resourceErrors(resources, at, podResourceNameErrors),
    ...claimErrors(resources, claimsOf(spec), at),
    ...aggregateErrors(spec, at),
    ...limitErrors(spec, at),
  ];
}
