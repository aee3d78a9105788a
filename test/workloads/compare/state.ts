/** The state of a namespace, without what differs between equivalent clusters: hashes, generated names, times. */
import { inKeyOrder } from '../../../src/api/object.ts';
import type { Api, Tree } from '../../e2e/api.ts';
import { COLLECTIONS, type Kind, pathOf, succeeded } from './changes.ts';

export interface State {
  /** One for each object, sorted. */
  lines: string[];
  /** Changes with every write. */
  version: string;
  podUids: string[];
}

const imageOf = (spec: Tree): string => spec.containers[0].image;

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

function describe(kind: Kind, object: Tree): Tree {
  const { metadata, spec, status } = object;
  const owner = metadata.ownerReferences?.[0]?.kind;
  switch (kind) {
    case 'pod': {
      const isReady = status.conditions?.some(({ type, status }: Tree) => type === 'Ready' && status === 'True');
      const name = owner === 'StatefulSet' ? metadata.name : metadata.labels.app;
      return [name, owner, imageOf(spec), status.phase, isReady, Object.keys(metadata.labels), metadata.finalizers];
    }
    case 'replicaset':
      return [owner, imageOf(spec.template.spec), spec.replicas, metadata.annotations, statusOf(object)];
    case 'revision':
      return [owner, object.revision, imageOf(object.data.spec.template.spec)];
    case 'slice':
      return [object.ports, object.endpoints?.map(({ conditions }: Tree) => JSON.stringify(conditions)).sort()];
    default:
      return [metadata.name, metadata.annotations, statusOf(object)];
  }
}

export async function stateOf(api: Api, namespace: string): Promise<State> {
  const lists = await Promise.all(
    (Object.keys(COLLECTIONS) as Kind[]).map(async (kind) => {
      const items: Tree[] = (await succeeded(api.get(pathOf(kind, namespace)))).items;
      return items.map((object) => ({ kind, object }));
    }),
  );
  const all = lists.flat();
  return {
    lines: all.map(({ kind, object }) => `${kind} ${JSON.stringify(inKeyOrder(describe(kind, object)))}`).sort(),
    version: all.map(({ object }) => object.metadata.resourceVersion).join(),
    podUids: all.filter(({ kind }) => kind === 'pod').map(({ object }) => object.metadata.uid),
  };
}

/** The lines of `a` beyond those of `b`, counting repetitions. */
export function surplus(a: readonly string[], b: readonly string[]): string[] {
  const rest = [...a];
  for (const line of b) if (rest.includes(line)) rest.splice(rest.indexOf(line), 1);
  return rest;
}
