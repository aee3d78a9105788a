import { objectAt, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Plugin } from '../context/context.ts';
import { builtinRow, lookUpAll } from './lookup.ts';

const storageClasses = builtinRow('storage.k8s.io/v1', 'storageclasses');
const ingressClasses = builtinRow('networking.k8s.io/v1', 'ingressclasses');
const INGRESS_ANNOTATION = 'kubernetes.io/ingress.class';
const CLAIM_ANNOTATION = 'volume.beta.kubernetes.io/storage-class';

/** Classes with one of the marks, the newest first, then by name. */
function marked(found: readonly KubeObject[], marks: readonly string[]): KubeObject[] {
  const created = (c: KubeObject) => c.metadata.creationTimestamp ?? '';
  return found
    .filter((c) => marks.some((mark) => c.metadata.annotations?.[mark] === 'true'))
    .sort((a, b) =>
      created(a) === created(b)
        ? (a.metadata.name ?? '') < (b.metadata.name ?? '')
          ? -1
          : 1
        : created(a) < created(b)
          ? 1
          : -1,
    );
}

export const DEFAULT_STORAGE_CLASS = 'storageclass.kubernetes.io/is-default-class';

/** The name of the default among these storage classes. */
export const defaultStorageClassOf = (classes: readonly KubeObject[]): string | undefined =>
  marked(classes, [DEFAULT_STORAGE_CLASS, 'storageclass.beta.kubernetes.io/is-default-class'])[0]?.metadata.name;

/** Of a claim or volume. Undefined if it names none, which is not the same as the empty name. */
export function storageClassOf(object: KubeObject): string | undefined {
  const name = object.metadata.annotations?.[CLAIM_ANNOTATION] ?? objectAt(object, 'spec').storageClassName;
  return name === undefined ? undefined : text(name);
}

/** Gives claims that name no storage class the default one. */
export const defaultStorageClass: Plugin = {
  name: 'DefaultStorageClass',
  resources: ['/persistentvolumeclaims'],
  operations: ['CREATE'],
  admit: async (attributes) => {
    const claim = attributes.object!;
    const spec = objectAt(claim, 'spec');
    if (storageClassOf(claim) !== undefined) return;
    const name = defaultStorageClassOf(await lookUpAll(attributes.ctx, storageClasses));
    if (name !== undefined) claim.spec = { ...spec, storageClassName: name };
  },
};

/** Gives ingresses that name no class the default one. */
export const defaultIngressClass: Plugin = {
  name: 'DefaultIngressClass',
  resources: ['networking.k8s.io/ingresses'],
  operations: ['CREATE'],
  admit: async (attributes) => {
    const ingress = attributes.object!;
    const spec = objectAt(ingress, 'spec');
    if (spec.ingressClassName !== undefined || ingress.metadata.annotations?.[INGRESS_ANNOTATION] !== undefined) return;
    const found = await lookUpAll(attributes.ctx, ingressClasses);
    const name = marked(found, ['ingressclass.kubernetes.io/is-default-class'])[0]?.metadata.name;
    if (name !== undefined) ingress.spec = { ...spec, ingressClassName: name };
  },
};
