import { mapOf, objects } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { qosClass } from '../../machinery/api/qos.ts';
import { plainError } from '../../machinery/status/status.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { requireNamespace } from './namespace-exists.ts';
import { readTolerations } from './toleration-list.ts';
import { mergeTolerations, TolerationIndex } from './tolerations.ts';

const DEFAULTS = 'scheduler.alpha.kubernetes.io/defaultTolerations';
const ALLOWED = 'scheduler.alpha.kubernetes.io/tolerationsWhitelist';
const MEMORY = { key: 'node.kubernetes.io/memory-pressure', operator: 'Exists', effect: 'NoSchedule' };

/** Tolerations that an annotation lists; undefined where it is not there. */
function listed({ metadata }: KubeObject, annotation: string): JsonObject[] | undefined {
  const value = metadata.annotations?.[annotation];
  return value === undefined ? undefined : readTolerations(value);
}

/** Throws 500 where a pod tolerates more than its namespace, or else the cluster, allows. */
async function requireAllowed(attributes: Attributes): Promise<void> {
  const tolerations = objects(mapOf(attributes.object!.spec).tolerations);
  if (tolerations.length === 0) return;
  const own = listed(await requireNamespace(attributes), ALLOWED);
  const allowed = own ?? attributes.ctx.config.admission.PodTolerationRestriction.whitelist;
  if (allowed.length === 0) return;
  const index = new TolerationIndex(allowed);
  if (tolerations.every((toleration) => index.covers(toleration))) return;
  const whose = own === undefined ? 'cluster' : 'namespace';
  throw plainError(
    `pod tolerations (possibly merged with namespace default tolerations) conflict with its ${whose} whitelist`,
  );
}

/** Gives the pods of a namespace its tolerations, and lets them have no others than it allows. */
export const podTolerationRestriction: Plugin = {
  name: 'PodTolerationRestriction',
  resources: ['/pods'],
  operations: ['CREATE', 'UPDATE'],
  admit: async (attributes) => {
    const pod = attributes.object!;
    const spec = mapOf(pod.spec);
    const extra: JsonObject[] = [];
    if (attributes.operation === 'CREATE') {
      const own = listed(await requireNamespace(attributes), DEFAULTS);
      extra.push(...(own ?? attributes.ctx.config.admission.PodTolerationRestriction.default));
    }
    if ((mapOf(pod.status).qosClass || qosClass(pod, attributes.ctx.config)) !== 'BestEffort') extra.push(MEMORY);
    if (extra.length > 0) spec.tolerations = mergeTolerations([...objects(spec.tolerations), ...extra]);
    await requireAllowed(attributes);
  },
  validate: requireAllowed,
};
