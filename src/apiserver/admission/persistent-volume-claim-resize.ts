import { mapOf } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { compareQuantities } from '../../machinery/api/quantity.ts';
import { listOf } from '../../machinery/api/resource-lists.ts';
import type { Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';
import { storageClassOf } from './default-classes.ts';
import { builtinRow, lookUp } from './lookup.ts';

const classes = builtinRow('storage.k8s.io/v1', 'storageclasses');

const sizeOf = ({ spec }: KubeObject): string => listOf(mapOf(mapOf(spec).resources).requests).storage ?? '0';

/** Lets only those claims grow that are bound, of a class that can grow its volumes. */
export const persistentVolumeClaimResize: Plugin = {
  name: 'PersistentVolumeClaimResize',
  resources: ['/persistentvolumeclaims'],
  operations: ['UPDATE'],
  validate: async (attributes) => {
    const { ctx } = attributes;
    const [object, old] = [attributes.object!, attributes.old!];
    if (compareQuantities(sizeOf(object), sizeOf(old)) <= 0) return;
    const refuse = (why: string) => refusal(attributes, why);
    if (mapOf(old.status).phase !== 'Bound') throw refuse('Only bound persistent volume claims can be expanded');
    const own = storageClassOf(object) === storageClassOf(old) ? (storageClassOf(object) ?? '') : '';
    const found = own === '' ? undefined : await lookUp(ctx, classes, '', own);
    if (found?.allowVolumeExpansion === true) return;
    const needed = 'the storageclass that provisions the pvc must support resize';
    throw refuse(`only dynamically provisioned pvc can be resized and ${needed}`);
  },
};
