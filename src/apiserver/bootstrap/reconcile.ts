/**
 * Restores the server's own objects, in one batch. Like the bootstrap it writes to storage: no webhook can then block a
 * repair, and the endpoint may be a loopback address, which the API rejects.
 */
import type { TenantUid } from '../../machinery/api/identity.ts';
import { deepEqual, type KubeObject } from '../../machinery/api/object.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import type { Condition, Keyspace, Operation, StoredRecord } from '../../protocol/storage/keyspace.ts';
import type { Config } from '../config/index.ts';
import { isDeleting } from '../resources/controlled.ts';
import { workOfDelete } from '../resources/meta.ts';
import { type BootstrapObject, bootstrapObjects } from './objects.ts';
import { createdFrom, identityOf, keyOfEntry, putObject, updatedTo } from './records.ts';
import { type Cause, isProtected, revisions } from './revise.ts';

/** kube-apiserver restores these only when it starts. */
const AT_START = /^(apiservices|priorityclasses|(cluster)?role(binding)?s)$/;
/** The Service is written through the API, which allocates its address and port. */
const ALLOCATED = /^(services|ipaddresses)$/;
const PUBLIC_INFO = '/registry/clusterrolebindings/system:public-info-viewer';
const DISCOVERY = '/registry/clusterrolebindings/system:discovery';

function operationsFor(entry: BootstrapObject, current: KubeObject | undefined, cause: Cause, now: Date): Operation[] {
  const create = (): Operation => putObject(entry, createdFrom(entry, now), undefined);
  if (current === undefined) return [create()];
  if (isDeleting(current)) return [];
  if (!deepEqual(current.roleRef, entry.object.roleRef) && !isProtected(current))
    return [{ type: 'delete', key: keyOfEntry(entry), work: workOfDelete(current) }, create()];
  const revised = revisions[entry.resource]?.(current, entry.object, cause) ?? current;
  if (deepEqual(arrange(revised), arrange(current))) return [];
  return [putObject(entry, updatedTo(entry, current, revised, now), current)];
}

/** A missing `system:public-info-viewer` binding starts from `system:discovery`, so that a restriction there carries over. */
function withInheritedSubjects(
  entry: BootstrapObject,
  discovery: StoredRecord | undefined,
  cause: Cause,
): BootstrapObject {
  if (discovery === undefined) return entry;
  const {
    subjects = [],
    metadata: { labels = {}, annotations = {} },
  } = decodeStored(discovery);
  const inherited = { ...entry.object, metadata: { ...entry.object.metadata, labels, annotations }, subjects };
  return { ...entry, object: arrange(revisions[entry.resource]!(inherited, entry.object, cause)) };
}

/** Returns false if another write came first. `onlyKey` restricts it to one object. */
export async function reconcileObjects(
  config: Config,
  keyspace: Keyspace,
  now: Date,
  cause: Cause,
  onlyKey?: string,
): Promise<boolean> {
  const entries = bootstrapObjects({ config, now, identity: await identityOf(config.tenant.uid as TenantUid) })
    .filter(({ resource }) => !ALLOCATED.test(resource) && (cause !== 'edit' || !AT_START.test(resource)))
    .filter((entry) => onlyKey === undefined || keyOfEntry(entry) === onlyKey);
  const keys = entries.map(keyOfEntry);
  const { records } = await keyspace.get(keys, { type: 'linearizable' });
  const conditions: Condition[] = [];
  const operations: Operation[] = [];
  for (const [i, entry] of entries.entries()) {
    const [key, record] = [keyOfEntry(entry), records[i]];
    const inherits = key === PUBLIC_INFO && record === undefined;
    const wanted = inherits ? withInheritedSubjects(entry, records[keys.indexOf(DISCOVERY)], cause) : entry;
    const needed = operationsFor(wanted, record && decodeStored(record), cause, now);
    if (needed.length === 0) continue;
    conditions.push(atRevision(key, record?.modRevision));
    operations.push(...needed);
  }
  return operations.length === 0 || (await keyspace.propose({ conditions, operations })).ok;
}
