import { type Features, isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt, text } from '../../../machinery/api/fields.ts';
import { deepCopy, isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { releaseOf } from '../../../machinery/api/releases.ts';
import { knownApis, type Resource } from '../../../machinery/api/resource.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { each } from '../../../machinery/meta/checks.ts';
import { validateAnnotations, validateLabels } from '../../../machinery/meta/metadata.ts';
import { dnsSubdomainErrors } from '../../../machinery/meta/names.ts';
import { badRequest, causes, conflict, invalid, plainError } from '../../../machinery/status/status.ts';
import { podAnnotationChanges, podAnnotationErrors } from '../../../machinery/validation/pods/annotations.ts';
import { aggregate } from '../../../util/go-strings.ts';
import { readObject } from '../../context/body.ts';
import type { RequestContext } from '../../context/context.ts';
import { writeOptions } from '../../request/options.ts';
import { dropInitContainerAnnotations } from '../../resources/init-container-annotations.ts';
import { ensureNamespace, OPTIMISTIC_LOCK, type Scope, subject } from '../../resources/scope.ts';
import { formOf, respondObject } from '../present.ts';
import { updateObject } from '../update.ts';
import { admitAndFill } from './admitted.ts';
import { success } from './success.ts';

const ANNOTATIONS = 'metadata.annotations';

/** Sets a condition of a pod, in place; the time of its last transition changes with its status only. */
export function setPodCondition(pod: KubeObject, condition: JsonObject, now: Date): void {
  const status = objectAt(pod, 'status');
  const conditions = objectsAt(status, 'conditions');
  const at = conditions.findIndex((c) => c.type === condition.type);
  const before = conditions[at];
  const time = before?.status === condition.status ? before?.lastTransitionTime : undefined;
  const next = { lastProbeTime: null, lastTransitionTime: time ?? formatTime(now), ...condition };
  if (at < 0) conditions.push(next);
  else conditions[at] = next;
  pod.status = { ...status, conditions };
}

const refused = (name: string, why: string) => conflict({ group: '', name: 'pods/binding' }, name, why);

/** The pod as bound to a node. Throws 409 for one that cannot be bound, 422 for annotations that it may not get. */
function bound(pod: KubeObject, binding: KubeObject, node: string, { ctx, resource }: Scope): KubeObject {
  const gates = ctx.config;
  const name = pod.metadata.name ?? '';
  const out = deepCopy(pod);
  const spec = objectAt(out, 'spec');
  if (pod.metadata.deletionTimestamp !== undefined) {
    throw refused(name, `pod ${name} is being deleted, cannot be assigned to a host`);
  }
  if (spec.nodeName) throw refused(name, `pod ${name} is already assigned to node ${JSON.stringify(spec.nodeName)}`);
  if (objectsAt(spec, 'schedulingGates').length > 0) {
    throw refused(name, `pod ${name} has non-empty .spec.schedulingGates`);
  }
  out.spec = { ...spec, nodeName: node };
  if (isObject(out.status) && isEnabled(gates, 'ClearingNominatedNodeNameAfterBinding'))
    delete out.status.nominatedNodeName;
  const { annotations, labels } = binding.metadata;
  if (annotations !== undefined) out.metadata.annotations = { ...out.metadata.annotations, ...annotations };
  dropInitContainerAnnotations(resource, out, pod);
  if (labels !== undefined && Object.keys(labels).length > 0 && isEnabled(gates, 'PodTopologyLabelsAdmission'))
    out.metadata.labels = { ...out.metadata.labels, ...labels };
  setPodCondition(out, { type: 'PodScheduled', status: 'True' }, ctx.now());
  if (Object.keys(annotations ?? {}).length > 0) validateMergedAnnotations(out, pod);
  return out;
}

/**
 * POST of a Binding, to a pod's `binding` or to `bindings`: assigns the pod to a node, once. `name` is empty where the
 * URL names no pod.
 */
export async function serveBinding(ctx: RequestContext, resource: Resource): Promise<Response> {
  formOf(ctx, resource, false);
  const options = writeOptions(ctx.url.searchParams, 'CreateOptions');
  const expected = { group: '', version: 'v1', kind: 'Binding', custom: false };
  const binding = (await readObject(ctx, expected, options.fieldValidation)) as KubeObject;
  binding.metadata ??= {};
  const { name = '' } = binding.metadata;
  const { namespace } = ctx.info;
  ensureNamespace({ resource, namespace }, binding);
  if (ctx.info.name !== '' && name !== ctx.info.name) {
    throw badRequest('name in URL does not match name in Binding object');
  }
  const pods = knownApis(releaseOf(ctx.config)).get('v1')!.get('pods')!;
  const scope: Scope = { ctx, resource: pods, subresource: '', namespace, name, options };
  const admittedAs: Scope = { ...scope, resource, subresource: ctx.info.subresource };
  const act = async (validated: (whole: KubeObject) => Promise<void>): Promise<void> => {
    validateBinding(binding, ctx.config);
    await validated(binding);
    await bind(scope, binding, admittedAs);
  };
  await admitAndFill(admittedAs, binding, act, { checksNamespace: true });
  return respondObject(ctx, resource, success(201), 201);
}

/** Throws 500, as upstream does for a Binding that is invalid by itself. */
function validateBinding(binding: KubeObject, gates: Features | undefined): void {
  const target = objectAt(binding, 'target');
  const [name, isNode] = [text(target.name), !target.kind || target.kind === 'Node'];
  const nameErrors = isNode && isEnabled(gates, 'BindingTargetValidation') ? dnsSubdomainErrors(name) : [];
  const faults = [
    ...(isNode ? [] : [causes.notSupported('target.kind', target.kind, ['Node', '<empty>'])]),
    ...(name === '' ? [causes.required('target.name')] : each('target.name', name, nameErrors)),
    ...validateAnnotations(binding.metadata.annotations, ANNOTATIONS),
    ...validateLabels(binding.metadata.labels, 'metadata.labels'),
  ];
  if (faults.length > 0) throw plainError(aggregate(faults.map(({ field, message }) => `${field}: ${message}`)));
}

/** Admission does not see the bound pod, so a Binding may change only the annotations that an update may. Throws 422. */
function validateMergedAnnotations(pod: KubeObject, old: KubeObject): void {
  const faults = [
    ...podAnnotationChanges(pod.metadata, old.metadata, ANNOTATIONS),
    ...podAnnotationErrors(pod.metadata, objectAt(pod, 'spec'), ANNOTATIONS),
    ...validateAnnotations(pod.metadata.annotations, ANNOTATIONS).filter(
      ({ reason }) => reason === 'FieldValueTooLong',
    ),
  ];
  if (faults.length > 0) throw invalid({ group: '', name: 'Binding' }, '', faults);
}

async function bind(scope: Scope, binding: KubeObject, admittedAs: Scope): Promise<void> {
  const { uid, resourceVersion } = binding.metadata;
  const target = objectAt(binding, 'target');
  await updateObject(scope, {
    raw: true,
    admittedAs,
    ...(uid === undefined ? {} : { uid }),
    transform: (pod) => {
      if (resourceVersion !== undefined && resourceVersion !== pod!.metadata.resourceVersion) {
        throw conflict(subject(scope), scope.name, OPTIMISTIC_LOCK);
      }
      return bound(pod!, binding, String(target.name), scope);
    },
  });
}
