/** Reads a cluster's section of a backup. */
import type { Buffer } from 'node:buffer';
import type { Deployment, Tenant, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { type Query, visitPage } from '../../keyspace/shared/single-page.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { tenantUidParts } from '../../protocol/groups/placement.ts';
import type { Consistency, ListRequest, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { clusterKey } from '../lifecycle/objects.ts';
import { lineOf } from '../snapshots/entries.ts';
import { joinLines, jsonLine } from '../snapshots/format.ts';
import { ObjectReader, snapshotChunks } from '../snapshots/reader.ts';
import { type ClusterNames, type SectionHead, seal } from './protocol.ts';
import { BOOTSTRAP_TOKENS, CARRIED_KEYS, CARRIED_PREFIXES, DIRECTORY_PREFIX, recordLineOf } from './records.ts';

const NAMES_PREFIX = `${DIRECTORY_PREFIX}names/`;
const NAMES_BYTES = 64 << 10;

/** Throws before the first chunk if the cluster cannot be read. */
export async function openSection(
  deployment: Deployment,
  tenant: Tenant,
  signal?: AbortSignal,
): Promise<AsyncGenerator<Buffer, void>> {
  const { ref } = tenant;
  const objectUid = await objectUidOf(deployment, ref);
  const reader = await ObjectReader.open(tenant, deployment);
  const secrets = { settings: await tenant.settings(), config: tenant.source.backup };
  const { originalUid } = secrets.settings ?? {};
  const clusterUid = originalUid === undefined ? objectUid : tenantUidParts(originalUid).objectUid;
  const head: SectionHead = { ref, sealed: await seal(secrets, deployment.env.GUNWALE_ROOT_KEY!, ref.uid) };
  // The directory must match the Cluster objects. Credentials are better as new as possible.
  const consistency: Consistency =
    ref.name === 'system' ? { type: 'exact', revision: reader.revision } : { type: 'linearizable' };

  async function* pages(query: Query, encode: (record: StoredRecord) => Buffer): AsyncGenerator<Buffer, void> {
    const list = (request: ListRequest) => tenant.keyspace().list({ ...request, consistency });
    let after: string | undefined;
    do {
      const lines: Buffer[] = [];
      const visit = (records: StoredRecord[]): void => {
        for (const record of records) lines.push(encode(record));
      };
      after = await visitPage({ list }, { ...query, after }, visit, signal);
      yield joinLines(lines);
    } while (after !== undefined);
  }

  async function* chunks(): AsyncGenerator<Buffer, void> {
    const { records } = await tenant.keyspace().get([...CARRIED_KEYS], { type: 'linearizable' });
    yield joinLines([jsonLine(head), ...records.flatMap((record) => (record ? [recordLineOf(record)] : []))]);
    for (const prefix of CARRIED_PREFIXES) yield* pages({ prefix }, recordLineOf);
    yield* pages(BOOTSTRAP_TOKENS, lineOf);
    yield* snapshotChunks(reader, deployment.now(), signal, clusterUid);
  }
  return chunks();
}

/** Tells an extracted snapshot from that of another deployment's `default`. It needs no quorum, and may be missing. */
async function objectUidOf({ system }: Deployment, { name, uid }: TenantRef): Promise<string | undefined> {
  if (traitsOf(uid).inDirectory) return tenantUidParts(uid).objectUid;
  const read = system.view().passive.records.get([clusterKey(name)], { type: 'any' });
  const record = (await read.catch(() => undefined))?.records[0];
  return record && decodeStored(record).metadata.uid;
}

/** For a backup while `system` has no quorum. */
export async function clusterNames({ system }: Deployment, after: string): Promise<ClusterNames> {
  const { records, more } = await system.view().passive.records.list({
    prefix: NAMES_PREFIX,
    after: NAMES_PREFIX + after,
    limit: 0,
    maxBytes: NAMES_BYTES,
    keysOnly: true,
    consistency: { type: 'any' },
  });
  return { names: records.map(({ key }) => key.slice(NAMES_PREFIX.length)), more };
}
