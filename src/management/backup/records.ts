/**
 * The server's own records that a backup carries. The others belong to replicas (layout, storage limits), follow from the
 * settings or the objects (suspension, timers, quota marks), or track work that a rebuild ends (restores, key migrations).
 */

import { Buffer } from 'node:buffer';
import * as v from 'valibot';
import { MARKER } from '../../apiserver/config/bootstrap-marker.ts';
import { CREDENTIALS_PREFIX } from '../../apiserver/policy/issued-credentials.ts';
import { AGENTS_PREFIX } from '../../apiserver/policy/node-agents.ts';
import type { Query } from '../../keyspace/shared/single-page.ts';
import { type Operation, PLAIN_META, type StoredRecord } from '../../protocol/storage/keyspace.ts';
import { CREATION_TTL_SECONDS, CREATIONS_PREFIX } from '../quotas/creations.ts';
import { QUOTAS_KEY } from '../quotas/records.ts';
import { fieldsOf, jsonLine, SnapshotError } from '../snapshots/format.ts';
import { type RecordLine, recordSchema } from './protocol.ts';

export const DIRECTORY_PREFIX = '/gunwale/directory/';
export const CARRIED_KEYS: readonly string[] = [
  MARKER,
  '/gunwale/management',
  '/gunwale/management-digest',
  QUOTAS_KEY,
];
export const CREDENTIAL_PREFIXES: readonly string[] = [CREDENTIALS_PREFIX, AGENTS_PREFIX];
export const CARRIED_PREFIXES: readonly string[] = [
  ...CREDENTIAL_PREFIXES,
  DIRECTORY_PREFIX,
  '/gunwale/deleted-snapshots/',
  CREATIONS_PREFIX,
];

/** API objects that snapshots leave out. */
export const BOOTSTRAP_TOKENS: Query = {
  prefix: '/registry/secrets/kube-system/',
  selector: { labels: [], fields: [{ op: 'in', key: 'type', values: ['bootstrap.kubernetes.io/token'] }] },
};

export function recordLineOf({ key, value, meta }: StoredRecord): Buffer {
  const line: RecordLine = { key, value: Buffer.from(value).toString('base64'), fields: meta.fields };
  return jsonLine(line);
}

export function putOf(line: Buffer): Extract<Operation, { type: 'put' }> {
  const record = fieldsOf(line);
  if (!v.is(recordSchema, record)) throw new SnapshotError('a record is malformed');
  const { key, value, fields } = record;
  if (!CARRIED_KEYS.includes(key) && !CARRIED_PREFIXES.some((prefix) => key.startsWith(prefix)))
    throw new SnapshotError(`this version of Gunwale does not know the record ${JSON.stringify(key)}`);
  const expiry = key.startsWith(CREATIONS_PREFIX) && { ttlSeconds: CREATION_TTL_SECONDS };
  return { type: 'put', key, value: Buffer.from(value, 'base64'), meta: { ...PLAIN_META, fields }, ...expiry };
}
