/** The state of a namespace, without what differs between equivalent clusters: hashes, generated names, times. */
import { inKeyOrder } from '../../../src/machinery/api/object.ts';
import type { Tree } from '../../e2e/api.ts';
import { KINDS, type Kind } from './mirror.ts';
import { hasCondition, imageOf, indexOf, isActive, isDeleting, isReady, type Site } from './site.ts';

/**
 * `exact`: everything. `effects`: no statuses, since it is open whether one is written after a rejection.
 * `serving`: the ready pods. `outcome`: what does not depend on the order of events or on where pods ran.
 */
export type Detail = 'exact' | 'effects' | 'serving' | 'outcome';

export const DELETION_COST = 'controller.kubernetes.io/pod-deletion-cost';

const ownerOf = ({ metadata }: Tree): string | undefined => metadata.ownerReferences?.[0]?.kind;

function statusOf({ metadata, status }: Tree): Tree {
  const { currentRevision, updateRevision, startTime, completionTime, observedGeneration, conditions, ...counts } =
    status;
  return {
    ...counts,
    isObserved: observedGeneration === metadata.generation,
    isUpdated: currentRevision === updateRevision,
    conditions: conditions?.map(({ type, status, reason }: Tree) => `${type} ${status} ${reason}`).sort(),
  };
}

/** Without the node, which is an arbitrary choice even in a DaemonSet's rollout. */
export function identityOf(pod: Tree): string {
  const { metadata, spec } = pod;
  const place = ownerOf(pod) === 'StatefulSet' ? metadata.name : indexOf(pod);
  const state = [pod.status.phase, isReady(pod) ? 'ready' : 'unready', isDeleting(pod) ? 'terminating' : undefined];
  return [metadata.labels.app, place, imageOf(spec), ...state].filter((part) => part !== undefined).join(' ');
}

function describe(kind: Kind, object: Tree, withStatus: boolean): Tree {
  const { metadata, spec, status } = object;
  const owner = ownerOf(object);
  switch (kind) {
    case 'pod': {
      const cost = metadata.annotations?.[DELETION_COST];
      return [identityOf(object), cost, owner, Object.keys(metadata.labels).sort(), withStatus && metadata.finalizers];
    }
    case 'replicaset': {
      const size = [owner, imageOf(spec.template.spec), spec.replicas];
      return withStatus ? [...size, metadata.annotations, statusOf(object)] : size;
    }
    case 'revision':
      return [owner, object.revision, imageOf(object.data.spec.template.spec)];
    case 'slice':
      return [object.ports, object.endpoints?.map(({ conditions }: Tree) => JSON.stringify(conditions)).sort()];
    case 'claim':
      // Not its owner: after a reverted scale-down, Gunwale takes a claim back from its pod sooner.
      return [metadata.name, status.phase, isDeleting(object)];
    case 'quota':
      return status.hard;
    case 'account':
      return metadata.name;
    default:
      return withStatus ? [metadata.name, metadata.annotations, statusOf(object)] : metadata.name;
  }
}

function outcomeOf(kind: Kind, object: Tree): Tree {
  const { metadata, status } = object;
  if (kind === 'pod') return ownerOf(object) === 'Job' ? metadata.finalizers : identityOf(object);
  if (kind === 'job') return [hasCondition(object, 'Complete'), status.succeeded, status.completedIndexes];
  if (kind === 'replicaset' && ownerOf(object) !== undefined) return undefined;
  return ['revision', 'claim', 'slice'].includes(kind) ? undefined : describe(kind, object, kind !== 'deployment');
}

/** One line for each object, sorted. */
export function stateOf(site: Site, detail: Detail): string[] {
  const view = (kind: Kind, object: Tree): Tree => {
    if (detail === 'outcome') return outcomeOf(kind, object);
    if (detail !== 'serving') return describe(kind, object, detail === 'exact');
    return kind === 'pod' && isActive(object) && isReady(object) ? identityOf(object) : undefined;
  };
  return KINDS.flatMap((kind) =>
    site.all(kind).flatMap((object) => {
      const seen = view(kind, object);
      return seen === undefined ? [] : `${kind} ${JSON.stringify(inKeyOrder(seen))}`;
    }),
  ).sort();
}

/** The lines of `a` beyond those of `b`, counting repetitions. */
export function surplus(a: readonly string[], b: readonly string[]): string[] {
  const rest = [...a];
  for (const line of b) if (rest.includes(line)) rest.splice(rest.indexOf(line), 1);
  return rest;
}
