import { mapOf, text } from '../../machinery/api/fields.ts';
import type { Plugin } from '../context/context.ts';
import { nodeLabels } from './lookup.ts';

const LABELS: readonly string[] = ['topology.kubernetes.io/zone', 'topology.kubernetes.io/region'];

/** Tells pods where their node is: its zone and region become labels of pods that are bound to it. */
export const podTopologyLabels: Plugin = {
  name: 'PodTopologyLabels',
  resources: ['/pods', '/pods/binding'],
  operations: ['CREATE'],
  admit: async ({ ctx, subresource, object }) => {
    const { metadata, spec, target } = object!;
    const { kind, name } = mapOf(target);
    if (subresource === 'binding' && kind !== 'Node') return;
    const node = subresource === 'binding' ? text(name) : text(mapOf(spec).nodeName);
    const labels = await nodeLabels(ctx, node);
    const told = Object.entries(labels ?? {}).filter(([key]) => LABELS.includes(key));
    if (told.length > 0) metadata.labels = { ...metadata.labels, ...Object.fromEntries(told) };
  },
};
