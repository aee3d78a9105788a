import { TEMPLATE_GENERATION } from '../../../machinery/api/annotations.ts';
import { objectAt } from '../../../machinery/api/fields.ts';
import { deepEqual, isObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { StrategyHooks } from './hooks.ts';

const generationOf = ({ metadata }: KubeObject): number => Number(metadata.annotations?.[TEMPLATE_GENERATION] ?? 0);

function setGeneration(object: KubeObject, generation: number): void {
  object.metadata.annotations = { ...object.metadata.annotations, [TEMPLATE_GENERATION]: String(generation) };
}

/** Upstream's internal type has no absent value for the annotation, nor for the limits of a rolling update. */
function applyDefaults(object: KubeObject): void {
  setGeneration(object, generationOf(object));
  const strategy = objectAt(objectAt(object, 'spec'), 'updateStrategy');
  if (isObject(strategy.rollingUpdate))
    strategy.rollingUpdate = { maxUnavailable: 0, maxSurge: 0, ...strategy.rollingUpdate };
}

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
