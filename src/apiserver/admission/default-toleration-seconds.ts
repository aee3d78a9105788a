import { objectAt, objectsAt } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import type { Plugin } from '../context/context.ts';

/** Taints of nodes that have failed, with the setting for how long pods tolerate them. */
const TAINTS = [
  ['node.kubernetes.io/not-ready', 'notReadyTolerationSeconds'],
  ['node.kubernetes.io/unreachable', 'unreachableTolerationSeconds'],
] as const;

const tolerates = (toleration: JsonObject, taint: string) =>
  (toleration.key === taint || !toleration.key) && (toleration.effect === 'NoExecute' || !toleration.effect);

/** Adds tolerations of failed nodes to pods that say nothing of them. */
export const defaultTolerationSeconds: Plugin = {
  name: 'DefaultTolerationSeconds',
  resources: ['/pods'],
  operations: ['CREATE', 'UPDATE'],
  admit: ({ object, ctx }) => {
    const spec = objectAt(object!, 'spec');
    const tolerations = objectsAt(spec, 'tolerations');
    const missing = TAINTS.filter(([taint]) => !tolerations.some((toleration) => tolerates(toleration, taint)));
    if (missing.length === 0) return;
    const added = missing.map(([key, setting]) => ({
      key,
      operator: 'Exists',
      effect: 'NoExecute',
      tolerationSeconds: ctx.config[setting],
    }));
    spec.tolerations = [...tolerations, ...added];
  },
};
