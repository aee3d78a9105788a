import type { Plugin } from '../context/context.ts';
import { builtinRow, lookUp } from './lookup.ts';
import { isInNamespace } from './namespace-exists.ts';

const namespaces = builtinRow('v1', 'namespaces');

/** Makes the namespace that a new object is to be in. */
export const namespaceAutoProvision: Plugin = {
  name: 'NamespaceAutoProvision',
  operations: ['CREATE'],
  admit: async (attributes) => {
    const { ctx, namespace, dryRun } = attributes;
    if (dryRun || !isInNamespace(attributes)) return;
    if ((await lookUp(ctx, namespaces, '', namespace)) !== undefined) return;
    await ctx.createNamespace(ctx, namespace);
  },
};
