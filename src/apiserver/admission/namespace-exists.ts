import type { KubeObject } from '../../machinery/api/object.ts';
import { notFound } from '../../machinery/status/status.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { builtinRow, lookUp } from './lookup.ts';

const namespaces = builtinRow('v1', 'namespaces');

/** Whether a request is for something inside a namespace. */
export const isInNamespace = ({ resource, namespace }: Attributes): boolean => resource.namespaced && namespace !== '';

export async function requireNamespace({ ctx, namespace }: Attributes): Promise<KubeObject> {
  const found = await lookUp(ctx, namespaces, '', namespace);
  if (found === undefined) throw notFound({ group: '', name: 'namespaces' }, namespace);
  return found;
}

/** Refuses everything in namespaces that are not there. */
export const namespaceExists: Plugin = {
  name: 'NamespaceExists',
  operations: ['CREATE', 'UPDATE', 'DELETE'],
  validate: async (attributes) => {
    if (isInNamespace(attributes)) await requireNamespace(attributes);
  },
};
