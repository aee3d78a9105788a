/**
 * The storage version migrator. An item is a `GROUP/RESOURCE`, whose migrations run one at a time, oldest first. A run
 * takes one step, and its write of the status queues the next.
 */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { nameOf } from '../../apiserver/resources/change.ts';
import { migrationHasEnded, migrationIs, migrationTarget } from '../../apiserver/resources/controlled.ts';
import { at, mapOf, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import type { ControllerClient } from '../runtime/client.ts';
import type { Outcome } from '../runtime/outcome.ts';
import { readView } from '../runtime/views.ts';
import { conditionsOf, timeOf, withCondition } from '../workloads/nodes/objects.ts';
import { reportEnd, reportStart } from './definition.ts';
import { isResourceVersion, progressKey, rewriteAll } from './rewrite.ts';
import { findSource, type Source } from './source.ts';

/** A migration waits this long after its creation for its resource to appear. */
const DISCOVERY_WAIT_MS = 60_000;
const DISCOVERY_POLL_MS = 5_000;
const REQUIRED_VERBS = ['update', 'patch', 'list'];
/** Leaves room for the rest of a condition's message, which may have 32 KiB. */
const MAX_ERROR_CHARS = 8_000;

const migrations = (): Resource => builtinRow('storagemigration.k8s.io/v1', 'storageversionmigrations');

const running = (detail = ''): JsonObject => ({
  type: 'Running',
  status: 'True',
  reason: 'MigrationRunning',
  message: `The migration is running${detail}`,
});
const failed = (message: string): JsonObject => ({
  type: 'Failed',
  status: 'True',
  reason: 'StorageVersionMigrationFailed',
  message,
});
const COMPLETED = 'Migration completed';
const SUCCEEDED = { type: 'Succeeded', status: 'True', reason: 'StorageVersionMigrationSucceeded', message: COMPLETED };
const STOPPED = { type: 'Running', status: 'False', reason: 'MigrationCompleted', message: COMPLETED };

async function setConditions(cluster: ControllerClient, migration: KubeObject, ...next: JsonObject[]): Promise<'done'> {
  const conditions = next.reduce((all, one) => withCondition(all, one, cluster.now), conditionsOf(migration));
  await cluster.updateStatus(migrations(), migration, { ...mapOf(migration.status), conditions });
  return 'done';
}

async function recordResourceVersion(
  cluster: ControllerClient,
  migration: KubeObject,
  source: Source,
): Promise<Outcome> {
  const { resourceVersion } = await source.page('');
  if (!isResourceVersion(resourceVersion)) {
    const cause = `resource version is not well formed: ${resourceVersion.slice(0, MAX_ERROR_CHARS)}`;
    return setConditions(
      cluster,
      migration,
      failed(`latest resourceVersion for ${nameIn(source)} is not valid: ${cause}`),
    );
  }
  await cluster.updateStatus(migrations(), migration, { ...mapOf(migration.status), resourceVersion });
  return 'done';
}

const nameIn = ({ target }: Source): string => `${target.group}/${target.version}, Resource=${target.resource}`;

async function migrate(cluster: ControllerClient, migration: KubeObject, source: Source): Promise<Outcome> {
  const { uid } = migration.metadata;
  let latest = migration;
  const ending = await rewriteAll(cluster, source, { subject: migrationTarget(migration), uid }, async () => {
    const current = await cluster.get(migrations(), '', nameOf(migration));
    if (current === undefined || current.metadata.uid !== uid || migrationHasEnded(current)) return false;
    latest = current;
    return true;
  });
  if (ending.type !== 'rejected')
    return ending.type === 'complete' ? setConditions(cluster, latest, SUCCEEDED) : 'done';
  const { error, progress } = ending;
  const [counts, cause] = [`${progress.left}/${progress.total}`, error.message.slice(0, MAX_ERROR_CHARS)];
  const remaining = `, ${counts} objects not yet migrated`;
  if (!error.isTransient) {
    const message = `${counts} not yet migrated. migration encountered unhandled error: ${cause}`;
    return setConditions(cluster, latest, running(remaining), failed(message));
  }
  await setConditions(cluster, latest, running(`${remaining}; transient error: ${cause}`));
  return 'failed';
}

async function advance(cluster: ControllerClient, migration: KubeObject): Promise<Outcome> {
  const [group = '', resource = ''] = migrationTarget(migration).split('/');
  const hasVersion = text(at(migration, 'status', 'resourceVersion')) !== '';
  const source = await findSource(cluster, group, resource);
  if (source === undefined) {
    const wait = timeOf(migration.metadata.creationTimestamp) + DISCOVERY_WAIT_MS - cluster.now;
    if (wait > 0) return { again: Math.min(wait, DISCOVERY_POLL_MS) };
    const message = hasVersion
      ? 'migration encountered unhandled error: unable to obtain GVR from discovery'
      : 'resource does not exist in discovery';
    return setConditions(cluster, migration, failed(message));
  }
  if (!REQUIRED_VERBS.every((verb) => source.verbs.has(verb))) {
    const message = `resource "${nameIn(source)}" does not support discovery operations: [${REQUIRED_VERBS.join(' ')}]`;
    return setConditions(cluster, migration, failed(message));
  }
  return hasVersion ? migrate(cluster, migration, source) : recordResourceVersion(cluster, migration, source);
}

interface Summary {
  name: string;
  target: string;
  /** 0: has ended but is still marked as running. 1: running. 2: waiting. */
  rank: number;
  createdAt: number;
}

function summarize(migration: KubeObject): Summary | undefined {
  const [isRunning, hasEnded] = [migrationIs(migration, 'Running'), migrationHasEnded(migration)];
  if (hasEnded && !isRunning) return undefined;
  const [rank, createdAt] = [hasEnded ? 0 : isRunning ? 1 : 2, timeOf(migration.metadata.creationTimestamp)];
  return { name: nameOf(migration), target: migrationTarget(migration), rank, createdAt };
}

export async function syncMigrations(cluster: ControllerClient, subject: string): Promise<Outcome> {
  const open = await readView(cluster, { name: 'migrations', resource: migrations(), filter: {}, summarize });
  const [first] = [...open.values()]
    .filter(({ target }) => target === subject)
    .sort((a, b) => a.rank - b.rank || a.createdAt - b.createdAt);
  const migration = first && (await cluster.get(migrations(), '', first.name));
  if (migration === undefined || migrationTarget(migration) !== subject) {
    await cluster.notes.set(progressKey(subject), undefined);
    return 'done';
  }
  if (migrationHasEnded(migration)) {
    if (!migrationIs(migration, 'Running')) return 'done';
    await reportEnd(cluster, migration);
    return setConditions(cluster, migration, { ...STOPPED, observedGeneration: migration.metadata.generation });
  }
  if (migrationIs(migration, 'Running')) return advance(cluster, migration);
  await reportStart(cluster, migration);
  return setConditions(cluster, migration, running());
}
