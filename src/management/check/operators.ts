/** Finds the custom workload whose operator has yet to create the pods that a Service selects. */
import { nameOf } from '../../apiserver/resources/change.ts';
import { unhandledLabels } from '../../apiserver/resources/health/operated.ts';
import { SLOW_MS, timeOf } from '../../apiserver/resources/health/pods.ts';
import { isAutomanaged } from '../../machinery/api/api-service.ts';
import { at, objects, size, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { SIMULATED_LABEL } from '../../machinery/meta/simulation.ts';
import { type Get, listAll, optionally, readFirst, summarizeAll } from './read.ts';
import { type Labels, MAX_COMPARED, selects } from './selectors.ts';

/** Each costs a request. */
const MAX_GROUP_VERSIONS = 100;

export interface Unhandled {
  kind: string;
  name: string;
  labels: Labels;
  /** Until when its operator may still be starting. Undefined with simulated nodes, where none runs. */
  deadline: number | undefined;
}

export type FindUnhandled = (namespace: string, selector: Labels) => Promise<Unhandled | undefined>;

interface Scalable {
  kind: string;
  /** One for each version. */
  prefixes: string[];
  resource: string;
}

async function readScalable(get: Get): Promise<Scalable[]> {
  const prefixes: string[] = [];
  for await (const one of listAll(get, '/apis/apiregistration.k8s.io/v1/apiservices'))
    if (isAutomanaged(one))
      prefixes.push(`/apis/${text(at(one, 'spec', 'group'))}/${text(at(one, 'spec', 'version'))}`);
  const found = new Map<string, Scalable>();
  for (const prefix of prefixes.slice(0, MAX_GROUP_VERSIONS)) {
    const resources = objects(at((await get(prefix)) as JsonObject | undefined, 'resources'));
    const names = new Set(resources.map(({ name }) => name));
    for (const { name, kind, namespaced } of resources) {
      const key = `${prefix.slice(0, prefix.lastIndexOf('/'))}/${text(name)}`;
      if (namespaced === true && names.has(`${text(name)}/scale`))
        found.set(key, {
          kind: text(kind),
          prefixes: [...(found.get(key)?.prefixes ?? []), prefix],
          resource: text(name),
        });
    }
  }
  return [...found.values()];
}

/** A conversion webhook that is down fails the list of every version but the stored one. That must not end the report. */
async function readUnhandled(
  get: Get,
  { kind, prefixes, resource }: Scalable,
  namespace: string,
  isSimulated: boolean,
): Promise<Unhandled[]> {
  const summarize = (one: KubeObject): Unhandled | undefined => {
    const labels = unhandledLabels(one);
    const deadline = isSimulated ? undefined : timeOf(one.metadata.creationTimestamp) + SLOW_MS;
    return labels && { kind, name: nameOf(one), labels, deadline };
  };
  for (const prefix of prefixes) {
    const found = await summarizeAll(get, `${prefix}/namespaces/${namespace}/${resource}`, summarize).catch(
      () => undefined,
    );
    if (found !== undefined) return found;
  }
  return [];
}

/** Without a template to tell, an operator labels its pods with the name of their resource. */
const isMeant = (selector: Labels, { name, labels }: Unhandled): boolean =>
  size(labels) > 0 ? selects(selector, labels) : Object.values(selector).includes(name);

/** Reads nothing until it is asked, and then each list once. */
export function unhandledOnDemand(reader: Get): FindUnhandled {
  const [get, byNamespace] = [optionally(reader), new Map<string, Promise<Unhandled[]>>()];
  let cluster: Promise<[Scalable[], boolean]> | undefined;
  const readCluster = async (): Promise<[Scalable[], boolean]> => [
    await readScalable(get),
    Boolean((await readFirst(get, '/api/v1/nodes', `${SIMULATED_LABEL}=true`))?.length),
  ];
  const readNamespace = async (namespace: string): Promise<Unhandled[]> => {
    cluster ??= readCluster();
    const [[kinds, isSimulated], lists] = [await cluster, [] as Unhandled[][]];
    for (const kind of kinds) lists.push(await readUnhandled(get, kind, namespace, isSimulated));
    return lists.flat().slice(0, MAX_COMPARED);
  };
  return async (namespace, selector) => {
    if (!byNamespace.has(namespace)) byNamespace.set(namespace, readNamespace(namespace));
    return (await byNamespace.get(namespace)!).find((one) => isMeant(selector, one));
  };
}
