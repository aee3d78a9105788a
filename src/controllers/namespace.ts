import { isDeleting } from '../apiserver/resources/controlled.ts';
import { collectionPrefix } from '../apiserver/resources/keys.ts';
import { isEmpty, visitPage } from '../keyspace/shared/single-page.ts';
import { at, texts } from '../machinery/api/fields.ts';
import { isObject, type KubeObject } from '../machinery/api/object.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import type { StoredRecord } from '../protocol/storage/keyspace.ts';
import { discoverAggregated, emptyAggregated } from './namespace-aggregated.ts';
import { type ContentReport, countRemaining, nextConditions } from './namespace-conditions.ts';
import { ApiError, isLostRace } from './runtime/api-error.ts';
import type { ControllerClient } from './runtime/client.ts';
import { pathOf, unlessMissing } from './runtime/connection.ts';
import { Resources } from './runtime/locate.ts';
import { againIn, type Outcome } from './runtime/outcome.ts';
import { pageByPage } from './runtime/task.ts';
import { writeAll } from './runtime/write.ts';

const FINALIZER = 'kubernetes';
/** Collections probed at a time. */
const PARALLEL = 16;
/** As upstream. It lets `kubectl delete -f` delete the objects that follow a Namespace in a file. */
const GRACE_MS = 5_000;
/** For an object of unknown size, which bounds how many are deleted at a time. */
const ASSUMED_BYTES = 32 << 10;
/** Per resource and run, so that a policy that protects a whole collection does not use up the write limit. */
const MAX_REJECTIONS = 256;
const BACKGROUND = { propagationPolicy: 'Background' };

interface Fault {
  /** Of the first rejection. */
  message: string;
  count: number;
}

const path = (name: string, subresource = '') =>
  `/api/v1/namespaces/${name}${subresource === '' ? '' : `/${subresource}`}`;

const isPods = (row: Resource) => row.group === '' && row.resource === 'pods';
const prefixOf = (row: Resource, { metadata }: KubeObject): string => collectionPrefix(row, metadata.name ?? '', []);

const finalizersOf = (namespace: KubeObject): string[] => texts(at(namespace, 'spec', 'finalizers'));

/**
 * Namespace termination: deletes everything in a namespace that is being deleted, pods first, tells in its conditions
 * what is left, and takes the finalizer `kubernetes` off when nothing is.
 */
export async function terminateNamespace(cluster: ControllerClient, name: string): Promise<Outcome> {
  const namespace = await unlessMissing(cluster.api.get(path(name)));
  const isDue = namespace !== undefined && isDeleting(namespace) && finalizersOf(namespace).includes(FINALIZER);
  const outcome = isDue ? await terminate(cluster, namespace) : 'done';
  if (outcome === 'done') await cluster.notes.set(`namespace/${name}`, undefined);
  return outcome;
}

/** Counted from the first sight of the deletion, whose timestamp is in whole seconds and from another clock. */
async function graceLeft(cluster: ControllerClient, { metadata: { name, uid } }: KubeObject): Promise<number> {
  const { notes, now } = cluster;
  const known = await notes.get<{ uid: string; until: number }>(`namespace/${name}`);
  if (known !== undefined && known.uid === uid) return known.until - now;
  await notes.set(`namespace/${name}`, { uid, until: now + GRACE_MS });
  return GRACE_MS;
}

async function terminate(cluster: ControllerClient, namespace: KubeObject): Promise<Outcome> {
  const grace = await graceLeft(cluster, namespace);
  if (grace > 0) return againIn(grace);
  const report = await deleteContent(cluster, namespace);
  await updateConditions(cluster, namespace, report);
  if (report.faults.length + report.undiscovered.length > 0) cluster.fail();
  if (report.remaining.size > 0 || report.faults.length + report.undiscovered.length > 0) return 'later';
  return finalize(cluster, namespace);
}

async function deleteContent(cluster: ControllerClient, namespace: KubeObject): Promise<ContentReport> {
  const report: ContentReport = { remaining: new Map(), finalizers: new Map(), faults: [], undiscovered: [] };
  const aggregated = await discoverAggregated(cluster.api, await cluster.connection.aggregated(), report);
  const resources = await Resources.load(cluster.connection);
  const rows = resources.all().filter((row) => row.namespaced && row.verbs.has('deletecollection'));
  await emptyAll(cluster, rows.filter(isPods), namespace, report);
  // As upstream, the rest waits for terminating pods, but not for a pod whose deletion is rejected.
  if (report.remaining.size > 0 && report.faults.length === 0) return report;
  await emptyAll(
    cluster,
    rows.filter((row) => !isPods(row)),
    namespace,
    report,
  );
  const stored = report.remaining.size;
  for (const resource of aggregated)
    if (await reread(cluster, namespace))
      await emptyAggregated(cluster.api, cluster.pause, resource, namespace.metadata.name!, report);
  // No write here tells when another server's objects are gone.
  if (report.remaining.size > stored) cluster.fail();
  return report;
}

/** The first pages are deleted side by side, so that a slow webhook for one resource delays no other. */
async function emptyAll(
  cluster: ControllerClient,
  rows: readonly Resource[],
  namespace: KubeObject,
  report: ContentReport,
): Promise<void> {
  const { keyspace } = cluster.connection;
  const filled: Resource[] = [];
  for (let at = 0; at < rows.length; at += PARALLEL) {
    const some = rows.slice(at, at + PARALLEL);
    const empty = await Promise.all(some.map((row) => isEmpty(keyspace, { prefix: prefixOf(row, namespace) })));
    filled.push(...some.filter((_, i) => !empty[i]));
  }
  const faults = new Map<Resource, Fault>();
  const cursors = new Map<Resource, string | undefined>();
  await writeAll(cluster, filled, async (row) =>
    cursors.set(row, await deletePage(cluster, row, namespace, '', faults)),
  );
  for (const row of filled) {
    for (
      let after = cursors.get(row);
      after !== undefined;
      after = await deletePage(cluster, row, namespace, after, faults)
    )
      await cluster.pause();
    await countStored(cluster, row, namespace, report);
  }
  for (const { message } of faults.values()) report.faults.push(message);
}

/** Returns the key after which the next page starts. */
async function deletePage(
  cluster: ControllerClient,
  row: Resource,
  namespace: KubeObject,
  after: string,
  faults: Map<Resource, Fault>,
): Promise<string | undefined> {
  const name = namespace.metadata.name ?? '';
  const note = (error: unknown): undefined => {
    if (!(error instanceof ApiError) || error.kind === 'throttled') throw error;
    if (isLostRace(error)) cluster.fail();
    else if (faults.has(row)) faults.get(row)!.count++;
    else faults.set(row, { message: error.message, count: 1 });
  };
  const goesOn = async (): Promise<boolean> =>
    (faults.get(row)?.count ?? 0) < MAX_REJECTIONS && (await reread(cluster, namespace)) !== undefined;
  if (!(await goesOn())) return undefined;
  try {
    return await unlessMissing(cluster.api.deletePage(pathOf(row, name), BACKGROUND, after));
  } catch (error) {
    note(error);
  }
  // The deletion of a collection stops at a rejection, so the objects of this page are deleted singly.
  const prefix = prefixOf(row, namespace);
  let keys: string[] = [];
  const next = await visitPage(cluster.connection.keyspace, { prefix, after, keysOnly: true }, (records) => {
    keys = records.map(({ key }) => key);
  });
  await writeAll(
    cluster,
    keys,
    async (key) => {
      if (await goesOn())
        await unlessMissing(cluster.api.delete(pathOf(row, name, key.slice(prefix.length)), BACKGROUND)).catch(note);
    },
    { sizeOf: () => ASSUMED_BYTES },
  );
  return next;
}

function countStored(
  cluster: ControllerClient,
  row: Resource,
  namespace: KubeObject,
  report: ContentReport,
): Promise<void> {
  const count = (records: readonly StoredRecord[]): void => {
    for (const record of records) countRemaining(report, row, decodeStored(record).metadata.finalizers ?? []);
  };
  const prefix = prefixOf(row, namespace);
  return pageByPage(cluster.pause, (after) => visitPage(cluster.connection.keyspace, { prefix, after }, count));
}

/** Undefined once the namespace is gone. During a long deletion someone may finalize it and reuse its name. */
async function reread(cluster: ControllerClient, { metadata }: KubeObject): Promise<KubeObject | undefined> {
  const current = await unlessMissing(cluster.api.get(path(metadata.name ?? '')));
  return current?.metadata.uid === metadata.uid ? current : undefined;
}

async function updateConditions(
  cluster: ControllerClient,
  namespace: KubeObject,
  report: ContentReport,
): Promise<void> {
  const status = isObject(namespace.status) ? namespace.status : {};
  const conditions = nextConditions(status.conditions, report, cluster.connection.now());
  if (conditions === undefined) return;
  const changed = { ...namespace, status: { ...status, phase: 'Terminating', conditions } };
  await unlessMissing(cluster.api.update(path(namespace.metadata.name ?? '', 'status'), changed)).catch(
    (error: unknown) => {
      // The conditions only inform, so their rejection does not hold the namespace.
      if (!(error instanceof ApiError)) throw error;
    },
  );
}

async function finalize(cluster: ControllerClient, emptied: KubeObject): Promise<Outcome> {
  const namespace = await reread(cluster, emptied);
  if (namespace === undefined) return 'done';
  const { name = '' } = namespace.metadata;
  const spec = isObject(namespace.spec) ? namespace.spec : {};
  const finalizers = finalizersOf(namespace).filter((f) => f !== FINALIZER);
  await unlessMissing(cluster.api.update(path(name, 'finalize'), { ...namespace, spec: { ...spec, finalizers } }));
  return 'done';
}
