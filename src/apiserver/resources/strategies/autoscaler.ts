import { convertTo } from '../../../machinery/api/conversion.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { assign, type StrategyHooks } from './hooks.ts';

/** Changes an autoscaler of either version in place, in the shape of v2. */
function changeAsV2(object: KubeObject, change?: (v2: KubeObject) => void): void {
  const v2 = convertTo(object, 'autoscaling/v2');
  change?.(v2);
  if (v2 !== object) Object.assign(object, convertTo(v2, 'autoscaling/v1'));
}

/** Autoscalers of v1 keep in annotations what only v2 has fields for, from the moment they are read. */
function applyDefaults(object: KubeObject): void {
  if (object.apiVersion === 'autoscaling/v1') changeAsV2(object);
}

export const autoscalerHooks: StrategyHooks = {
  applyDefaults,
  ownsOnCreate: ['metadata'],
  prepareForCreate: ({ metadata }, { gates }) => {
    if (isEnabled(gates, 'HPAGeneration')) metadata.generation = 1;
  },
  afterGeneration: ({ metadata }, old, { gates }) => {
    if (!isEnabled(gates, 'HPAGeneration')) assign(metadata, 'generation', old.metadata.generation);
  },
};

export const autoscalerStatusHooks: StrategyHooks = {
  applyDefaults,
  // Decoding removes a field that the release lacks, but not from v1's annotation.
  prepareForUpdate: (object, _, { gates }) => {
    if (isEnabled(gates, 'HPAConditionObservedGeneration')) return;
    changeAsV2(object, (v2) => {
      for (const condition of objectsAt(objectAt(v2, 'status'), 'conditions')) delete condition.observedGeneration;
    });
  },
};
