import { refusal } from '../../../apiserver/admission/chain.ts';
import type { Plugin } from '../../../apiserver/context/context.ts';
import { isServer } from './owners.ts';

/** Lets only the server write the definitions, and objects of the `others` resources, that have one of the names. */
export const protectionOf = (kind: string, names: string[], others: string[] = []): Plugin => ({
  name: `${kind}DefinitionProtection`,
  resources: [
    'apiextensions.k8s.io/customresourcedefinitions',
    'apiextensions.k8s.io/customresourcedefinitions/status',
    ...others,
  ],
  operations: ['CREATE', 'UPDATE', 'DELETE'],
  validate(attributes) {
    const { name = '' } = (attributes.object ?? attributes.old)!.metadata;
    if (names.includes(name) && !isServer(attributes.ctx.user))
      throw refusal({ ...attributes, name }, `the ${kind} resource is managed by the server`);
  },
});
