import { mapOf, objects } from '../../machinery/api/fields.ts';
import { isExtendedResource } from '../../machinery/validation/shared/resource-names.ts';
import type { Plugin } from '../context/context.ts';
import { lastingContainersOf } from './pods.ts';

/** Lets pods that ask for extended resources onto the nodes that are kept for them. */
export const extendedResourceToleration: Plugin = {
  name: 'ExtendedResourceToleration',
  resources: ['/pods'],
  operations: ['CREATE', 'UPDATE'],
  admit: ({ object }) => {
    const spec = mapOf(object!.spec);
    const asked = lastingContainersOf(spec).flatMap(({ resources }) => Object.keys(mapOf(mapOf(resources).requests)));
    const tolerations = objects(spec.tolerations);
    const known = new Set(
      tolerations.filter((t) => t.operator === 'Exists' && t.effect === 'NoSchedule').map((t) => t.key),
    );
    for (const key of [...new Set(asked.filter(isExtendedResource))].sort()) {
      if (!known.has(key)) tolerations.push({ key, operator: 'Exists', effect: 'NoSchedule' });
    }
    if (tolerations.length > 0) spec.tolerations = tolerations;
  },
};
