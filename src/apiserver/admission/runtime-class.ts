import { objectAt, objectsAt } from '../../machinery/api/fields.ts';
import { deepCopy, isObject, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { listOf, sameList } from '../../machinery/api/resource-lists.ts';
import { pathSegment } from '../../machinery/meta/names.ts';
import { plainError } from '../../machinery/status/status.ts';
import type { Attributes, Plugin, RequestContext } from '../context/context.ts';
import { refusal } from './chain.ts';
import { builtinRow, lookUp } from './lookup.ts';
import { mergeTolerations } from './tolerations.ts';

const classes = builtinRow('node.k8s.io/v1', 'runtimeclasses');

/** The class that mutation found, so that validation need not read it again. */
const admitted = new WeakMap<RequestContext, KubeObject | undefined>();

async function classOf(attributes: Attributes, known?: KubeObject): Promise<KubeObject | undefined> {
  const name = objectAt(attributes.object!, 'spec').runtimeClassName;
  if (typeof name !== 'string') return undefined;
  if (known?.metadata.name === name) return known;
  const faults = pathSegment(name, false);
  if (faults.length > 0) throw plainError(`invalid resource name ${JSON.stringify(name)}: [${faults.join(' ')}]`);
  const found = await lookUp(attributes.ctx, classes, '', name);
  if (found === undefined) throw refusal(attributes, `pod rejected: RuntimeClass ${JSON.stringify(name)} not found`);
  return found;
}

const overheadOf = (found: KubeObject | undefined): JsonObject | undefined =>
  found !== undefined && isObject(found.overhead) ? objectAt(found.overhead, 'podFixed') : undefined;

function requireOverhead(attributes: Attributes, overhead: JsonObject): void {
  if (sameList(listOf(objectAt(attributes.object!, 'spec').overhead), listOf(overhead))) return;
  throw refusal(attributes, "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead");
}

function schedule(attributes: Attributes, spec: JsonObject, scheduling: JsonObject): void {
  const selector = { ...objectAt(spec, 'nodeSelector') };
  for (const [key, value] of Object.entries(objectAt(scheduling, 'nodeSelector'))) {
    if (Object.hasOwn(selector, key) && selector[key] !== value) {
      const parts = `runtimeClass.scheduling.nodeSelector[${key}] = ${value}; pod.spec.nodeSelector[${key}] = ${selector[key]}`;
      throw refusal(attributes, `conflict: ${parts}`);
    }
    selector[key] = value;
  }
  if (Object.keys(selector).length > 0) spec.nodeSelector = selector;
  const tolerations = mergeTolerations([...objectsAt(spec, 'tolerations'), ...objectsAt(scheduling, 'tolerations')]);
  if (tolerations.length > 0) spec.tolerations = tolerations;
}

/** Gives pods what their runtime class asks for: overhead, node selector and tolerations. */
export const runtimeClass: Plugin = {
  name: 'RuntimeClass',
  resources: ['/pods'],
  operations: ['CREATE'],
  admit: async (attributes) => {
    const found = await classOf(attributes);
    admitted.set(attributes.ctx, found);
    const spec = objectAt(attributes.object!, 'spec');
    const overhead = overheadOf(found);
    if (overhead !== undefined) {
      if (Object.keys(objectAt(spec, 'overhead')).length > 0) requireOverhead(attributes, overhead);
      spec.overhead = deepCopy(overhead);
    }
    if (found !== undefined && isObject(found.scheduling)) schedule(attributes, spec, found.scheduling);
  },
  validate: async (attributes) => {
    const overhead = overheadOf(await classOf(attributes, admitted.get(attributes.ctx)));
    if (overhead !== undefined) requireOverhead(attributes, overhead);
    else if (objectAt(attributes.object!, 'spec').overhead !== undefined) {
      throw refusal(attributes, 'pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead');
    }
  },
};
