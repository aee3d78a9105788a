import { CLEANUP_FINALIZER, namesDecided } from '../machinery/extensions/establish.ts';
import type { ControllerClient } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import type { Outcome } from './runtime/outcome.ts';
import { pageByPage } from './runtime/task.ts';

const PATH = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
/** Milliseconds in which the request that wrote a definition settles it itself. */
const PATIENCE = 2_000;

/**
 * Accepts the names of a custom resource definition, or ends one that is being deleted together with its objects. The
 * request that wrote the definition does so itself; this takes up the objects beyond the first page, and what a lost
 * process has left.
 */
export async function settleDefinition(cluster: ControllerClient, name: string): Promise<Outcome> {
  const { api, pause } = cluster;
  const path = `${PATH}/${encodeURIComponent(name)}`;
  const definition = await unlessMissing(api.get(path));
  if (definition === undefined) return 'done';
  const { uid = '', creationTimestamp, deletionTimestamp, finalizers = [] } = definition.metadata;
  const done = deletionTimestamp === undefined ? namesDecided(definition) : !finalizers.includes(CLEANUP_FINALIZER);
  if (done) return 'done';
  const since = Date.parse(deletionTimestamp ?? creationTimestamp ?? '');
  if (cluster.now - since < PATIENCE) return 'later';
  const deletePage = (after: string) => api.deletePage(path, { preconditions: { uid } }, after);
  await unlessMissing(deletionTimestamp === undefined ? api.mergePatch(path, {}) : pageByPage(pause, deletePage));
  return (await unlessMissing(api.get(path))) === undefined ? 'done' : 'later';
}
