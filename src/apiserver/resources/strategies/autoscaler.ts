/** Autoscalers of v1 keep parts of their spec and status in annotations, so these hooks work on the shape of v2. */
import { convertTo } from '../../../machinery/api/conversion.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../../machinery/api/object.ts';
import { assign, type StrategyHooks } from './hooks.ts';

const asV2 = (object: KubeObject): KubeObject => convertTo(object, 'autoscaling/v2');

/** Changes an autoscaler of v1 in place. The strategy table covers those of v2. */
function changeV1(object: KubeObject, change?: (v2: KubeObject) => void): void {
  if (object.apiVersion !== 'autoscaling/v1') return;
  const v2 = asV2(object);
  change?.(v2);
  Object.assign(object, convertTo(v2, 'autoscaling/v1'));
}

const applyDefaults = (object: KubeObject): void => changeV1(object);

export const autoscalerHooks: StrategyHooks = {
  applyDefaults,
  ownsOnCreate: ['metadata'],
  prepareForCreate: (object, { gates }) => {
    changeV1(object, (v2) => assign(v2, 'status', undefined));
    if (isEnabled(gates, 'HPAGeneration')) object.metadata.generation = 1;
  },
  prepareForUpdate: (object, old) => changeV1(object, (v2) => assign(v2, 'status', asV2(old).status)),
  afterGeneration: (object, old, { gates }) => {
    const { generation } = old.metadata;
    const rises = isEnabled(gates, 'HPAGeneration') && !deepEqual(asV2(object).spec, asV2(old).spec);
    assign(object.metadata, 'generation', rises ? (generation ?? 0) + 1 : generation);
  },
};

export const autoscalerStatusHooks: StrategyHooks = {
  applyDefaults,
  prepareForUpdate: (object, old, { gates }) =>
    changeV1(object, (v2) => {
      assign(v2, 'spec', asV2(old).spec);
      // Decoding removes a field that the release lacks, but not from an annotation.
      if (isEnabled(gates, 'HPAConditionObservedGeneration')) return;
      for (const condition of objectsAt(objectAt(v2, 'status'), 'conditions')) delete condition.observedGeneration;
    }),
};
