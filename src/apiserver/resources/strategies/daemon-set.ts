import { TEMPLATE_GENERATION } from '../../../machinery/api/annotations.ts';
import { objectAt } from '../../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../../machinery/api/object.ts';
import type { StrategyHooks } from './hooks.ts';

const generationOf = ({ metadata }: KubeObject): number => Number(metadata.annotations?.[TEMPLATE_GENERATION] ?? 0);

function setGeneration(object: KubeObject, generation: number): void {
  object.metadata.annotations = { ...object.metadata.annotations, [TEMPLATE_GENERATION]: String(generation) };
}

/** Every DaemonSet has the annotation from the moment it is read. */
const applyDefaults = (object: KubeObject): void => setGeneration(object, generationOf(object));

/** DaemonSets count the changes of their template. */
export const daemonSetHooks: StrategyHooks = {
  applyDefaults,
  prepareForCreate: (object) => setGeneration(object, Math.max(1, generationOf(object))),
  prepareForUpdate: (object, old) => {
    const same = deepEqual(objectAt(object, 'spec').template ?? null, objectAt(old, 'spec').template ?? null);
    setGeneration(object, generationOf(old) + (same ? 0 : 1));
  },
};

/** Their status leaves that count alone. */
export const daemonSetStatusHooks: StrategyHooks = {
  applyDefaults,
  prepareForUpdate: (object, old) => setGeneration(object, generationOf(old)),
};
