import type { TenantUid } from '../../machinery/api/identity.ts';
import { controllerWork, enqueue } from '../../protocol/services/controller-work.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import type { Batch, Condition, Keyspace, Operation, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { startupWork } from '../config/active-loops.ts';
import { MARKER } from '../config/bootstrap-marker.ts';
import type { Config } from '../config/index.ts';
import { portRecord } from '../registry/services/allocation.ts';
import { missingDefinitions } from './gateway-install.ts';
import { markerOperation, parseMarker, syncedFor, VERSION } from './marker.ts';
import { type BootstrapInput, bootstrapObjects } from './objects.ts';
import { createdFrom, identityOf, keyOfEntry, putObject } from './records.ts';

const ATTEMPTS = 20;

const isCurrent = (marker: StoredRecord | undefined): boolean => (parseMarker(marker)?.version ?? 0) >= VERSION;

export async function isBootstrapped(keyspace: Keyspace): Promise<boolean> {
  return isCurrent((await keyspace.get([MARKER], { type: 'linearizable' })).records[0]);
}

/**
 * Gives a tenant what a fresh cluster has by itself: namespaces, RBAC, flow control, priority classes, the `kubernetes`
 * service and what belongs to it. Writes what is missing in one batch and marks it done, so that later calls are one
 * read. Callers on different isolates may race: the batch's conditions let one of them win.
 */
export async function bootstrap(
  config: Config,
  tenant: TenantUid,
  keyspace: Keyspace,
  now: Date,
  { withLoopResults }: Pick<BootstrapInput, 'withLoopResults'> = {},
): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const [marker] = (await keyspace.get([MARKER], { type: 'linearizable' })).records;
    if (isCurrent(marker)) return;
    const entries = bootstrapObjects({ config, now, withLoopResults, identity: await identityOf(tenant) });
    const keys = entries.map(keyOfEntry);
    // A new tenant without a marker is empty. If it is not, a condition fails and the next attempt reads.
    const assumeEmpty = withLoopResults && marker === undefined && attempt === 0;
    const records = assumeEmpty ? [] : (await keyspace.get(keys, { type: 'linearizable' })).records;
    const own = missingObjects({ config, now, withLoopResults }, entries, marker, records);
    const definitions = await missingDefinitions(config, assumeEmpty ? undefined : keyspace, now);
    const result = await keyspace.propose({
      conditions: [...own.conditions, ...definitions.conditions],
      operations: [...own.operations, ...definitions.operations],
    });
    if (result.ok) return;
  }
  throw new Error('bootstrap: another writer keeps winning');
}

/** What {@link bootstrap} writes into an empty tenant, with the results of the control loops. */
export async function firstObjects(config: Config, tenant: TenantUid, now: Date): Promise<Operation[]> {
  const input = { config, now, withLoopResults: true };
  const entries = bootstrapObjects({ ...input, identity: await identityOf(tenant) });
  const definitions = await missingDefinitions(config, undefined, now);
  return [...missingObjects(input, entries, undefined, []).operations, ...definitions.operations];
}

function missingObjects(
  { config, now, withLoopResults }: Omit<BootstrapInput, 'identity'>,
  entries: ReturnType<typeof bootstrapObjects>,
  marker: StoredRecord | undefined,
  records: readonly (StoredRecord | undefined)[],
): Batch {
  const conditions: Condition[] = [atRevision(MARKER, marker?.modRevision)];
  const operations: Operation[] = [];
  const noted = new Set<string>();
  for (const [i, entry] of entries.entries()) {
    if (records[i] !== undefined) continue;
    const put = putObject(entry, createdFrom(entry, now), undefined);
    conditions.push({ type: 'absent', key: keyOfEntry(entry) });
    // The FlowSchemas say already that their levels, which come with them, are there.
    const work = put.work.filter(
      ({ loop, item }) => !withLoopResults && loop !== 'flowschema' && !noted.has(`${loop} ${item}`),
    );
    for (const { loop, item } of work) noted.add(`${loop} ${item}`);
    operations.push({ ...put, work });
    if (entry.resource === 'services' && config.kubernetesServiceNodePort !== 0)
      operations.push(portRecord(config.kubernetesServiceNodePort, 'default', 'kubernetes'));
  }
  operations.push(markerOperation(marker === undefined ? syncedFor(config) : undefined));
  const work = [...startupWork(config), ...(config.simulatedNodes > 0 ? [controllerWork('simulated-nodes')] : [])];
  if (work.length > 0) operations.push(enqueue(work));
  return { conditions, operations };
}
