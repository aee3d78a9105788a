/** Finds, reads and writes the scale subresource of a target. */

import { servedApis } from '../../../apiserver/config/served-apis.ts';
import { at, groupOf, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { goneError, isLostRace } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { boundedGet } from './bounded-get.ts';
import type { Reference } from './types.ts';

const ATTEMPTS = 5;

export type Mapping = Pick<Resource, 'group' | 'version' | 'groupVersion' | 'resource' | 'namespaced'> & {
  /** Another API server has it, so its writes wake nothing. */
  isRemote?: true;
};

export interface Scale {
  path: string;
  object: JsonObject;
  replicas: number;
  existing: number;
  selector: string;
}

export const qualified = ({ resource, group }: Mapping): string => (group === '' ? resource : `${resource}.${group}`);

/** As upstream, the version of a reference does not matter. Throws an {@link ApiError} if the kind is not served. */
export async function mappingOf(
  { connection }: ControllerClient,
  { apiVersion = '', kind }: Reference,
): Promise<Mapping> {
  const group = groupOf(apiVersion);
  const builtIn = [...servedApis(connection.config).values()].flatMap((rows) => [...rows.values()]);
  const isOfKind = (row: Resource): boolean => row.group === group && row.kind === kind;
  const rows = builtIn.some(isOfKind)
    ? builtIn.filter(isOfKind)
    : (await connection.customResources()).filter(isOfKind);
  if (rows.length > 0) return rows.find(({ subresources }) => subresources.has('scale')) ?? rows[0]!;
  for (const { version, groupVersion, ...api } of await connection.aggregated()) {
    if (api.group !== group || !api.available) continue;
    const served = objects(at(await boundedGet(connection, `/apis/${groupVersion}`, groupVersion), 'resources'));
    const row = served.find((one) => one.kind === kind && /^[a-z0-9-]{1,253}$/.test(text(one.name)));
    if (row === undefined) continue;
    return {
      group,
      version,
      groupVersion,
      resource: text(row.name),
      namespaced: row.namespaced === true,
      isRemote: true,
    };
  }
  throw goneError(`no matches for kind ${JSON.stringify(kind)} in group ${JSON.stringify(group)}`);
}

async function readAt(cluster: ControllerClient, path: string): Promise<Scale> {
  const object = mapOf(await boundedGet(cluster.connection, path, 'scale'));
  const [replicas, existing] = ['spec', 'status'].map((part) => Math.max(0, int(at(object, part, 'replicas')) | 0));
  return { path, object, replicas: replicas!, existing: existing!, selector: text(at(object, 'status', 'selector')) };
}

/** An autoscaler reaches only into its own namespace, also for a kind that has none. */
export const readScale = (
  cluster: ControllerClient,
  mapping: Mapping,
  namespace: string,
  name: string,
): Promise<Scale> => readAt(cluster, pathOf({ ...mapping, namespaced: true }, namespace, name, 'scale'));

/** Returns the number that was stored. A conflict is retried only while the size that the decision rests on holds. */
export async function writeScale(cluster: ControllerClient, scale: Scale, replicas: number): Promise<number> {
  for (let [{ object }, attempt] = [scale, 1]; ; attempt++) {
    try {
      return int(at(await cluster.api.update(scale.path, { ...object, spec: { replicas } }), 'spec', 'replicas'));
    } catch (error) {
      if (!isLostRace(error) || attempt === ATTEMPTS) throw error;
      const fresh = await readAt(cluster, scale.path);
      const isSame = at(fresh.object, 'metadata', 'uid') === at(object, 'metadata', 'uid');
      if (!isSame || fresh.replicas !== scale.replicas) throw error;
      object = fresh.object;
    }
  }
}
