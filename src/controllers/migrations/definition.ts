/** What a migration of custom resources changes in their definition's status. */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { nameOf } from '../../apiserver/resources/change.ts';
import { migrationIs, migrationTarget } from '../../apiserver/resources/controlled.ts';
import { at, condition, int, objects, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { type ControllerClient, pathTo } from '../runtime/client.ts';
import { conditionsOf, stamp } from '../workloads/nodes/objects.ts';

const definitions = builtinRow('apiextensions.k8s.io/v1', 'customresourcedefinitions');
const MIGRATING = 'StorageMigrating';

const definitionOf = (cluster: ControllerClient, migration: KubeObject): Promise<KubeObject | undefined> =>
  cluster.get(definitions, '', migrationTarget(migration).split('/').reverse().join('.'));

/** Always applies `storedVersions`: leaving out a field that this manager owns would remove it. */
function report(
  cluster: ControllerClient,
  definition: KubeObject,
  state: JsonObject,
  storedVersions = texts(at(definition, 'status', 'storedVersions')),
): Promise<void> {
  const { name, resourceVersion, generation: observedGeneration } = definition.metadata;
  const conditions = [{ type: MIGRATING, ...state, lastTransitionTime: stamp(cluster.now), observedGeneration }];
  const path = `${pathTo(definitions, definition, 'status')}?fieldManager=migration-runner-controller&force=true`;
  const type = { apiVersion: definitions.groupVersion, kind: definitions.kind };
  return cluster.api.apply(path, {
    ...type,
    metadata: { name, resourceVersion },
    status: { conditions, storedVersions },
  });
}

export async function reportStart(cluster: ControllerClient, migration: KubeObject): Promise<void> {
  const definition = await definitionOf(cluster, migration);
  const message = `Migration ${nameOf(migration)} is running`;
  if (definition !== undefined)
    await report(cluster, definition, { status: 'True', reason: 'MigrationRunning', message });
}

/**
 * Older versions leave `storedVersions` only if the definition has not changed since the start. Upstream also removes them
 * after a failure, although objects may still be stored in them.
 */
export async function reportEnd(cluster: ControllerClient, migration: KubeObject): Promise<void> {
  const definition = await definitionOf(cluster, migration);
  const known = definition && condition(conditionsOf(definition), MIGRATING);
  if (definition === undefined || known?.status === 'False') return;
  const end = (reason: string, message: string, storedVersions?: string[]): Promise<void> =>
    report(cluster, definition, { status: 'False', reason, message: `The migration has ${message}` }, storedVersions);
  if (!migrationIs(migration, 'Succeeded')) return end('MigrationFailed', 'failed');
  if (int(known?.observedGeneration) !== int(definition.metadata.generation))
    return end(
      'MigrationSucceeded',
      'succeeded but the stored versions have not been updated due to a generation mismatch',
    );
  const storage = objects(at(definition, 'spec', 'versions')).find((version) => version.storage === true);
  return end('MigrationSucceeded', 'succeeded and the stored versions have been updated', [text(storage?.name)]);
}
