/**
 * What a backup holds of one cluster, and the requests that write it back. Runs in Node.js and in the Worker.
 *
 * A cluster's section is JSON Lines: a head, the server's own records and the bootstrap tokens, then a whole snapshot.
 */

import { Buffer } from 'node:buffer';
import { CompactEncrypt, compactDecrypt } from 'jose';
import * as v from 'valibot';
import type { Protection } from '../../apiserver/config/protections.ts';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { deriveKey, withAnyRootKey } from '../../apiserver/tenants/root-key.ts';
import type { StoredSettings } from '../../apiserver/tenants/settings.ts';
import type { TenantRef } from '../../apiserver/tenants/tenant.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { type Placement, parsePlacement } from '../../protocol/groups/placement.ts';

export const BACKUP_PATH = '/gunwale/backup';

const JWE = { alg: 'dir', enc: 'A256GCM' };
const RECORD_START = Buffer.from('{"key":');

export interface SectionHead {
  ref: TenantRef;
  /** {@link ClusterSecrets}, which the operator token alone must not reveal. */
  sealed: string;
}

const isPlacement = (input: unknown): boolean => {
  try {
    return Boolean(parsePlacement(JSON.stringify(input)));
  } catch {
    return false;
  }
};

export const headSchema: v.GenericSchema<unknown, SectionHead> = v.object({
  ref: v.object({
    name: v.string(),
    uid: v.custom<TenantUid>((uid) => typeof uid === 'string'),
    placement: v.custom<Placement>(isPlacement),
    members: v.array(v.number()),
  }),
  sealed: v.string(),
});

export interface ClusterSecrets {
  settings: StoredSettings | undefined;
  /** What the settings source holds outside the record. */
  config?: string | undefined;
}

export const recordSchema = v.object({
  key: v.string(),
  value: v.pipe(v.string(), v.base64()),
  fields: v.record(v.string(), v.string()),
});

export type RecordLine = v.InferOutput<typeof recordSchema>;

export const isRecordLine = (line: Buffer): boolean => RECORD_START.equals(line.subarray(0, RECORD_START.length));

export interface DeploymentInfo {
  /** Fingerprint of the root key that encrypts. */
  keyId: string;
  /** Whether `gunwale start` runs it, so that the keys of `default` are in a data folder. */
  local: boolean;
  defaultUid: string;
  /** 2 adds the actions `recreate` and `check`. Absent up to release 0.3.0. */
  protocol?: number;
}

/** A page of the directory, read without a quorum. */
export interface ClusterNames {
  names: string[];
  more: boolean;
}

export interface RebuildRequest {
  /** Identifies the backup. A repeated request continues its rebuild. */
  id: string;
  /** Whether the whole deployment is rebuilt, and not one cluster in place. */
  whole: boolean;
  /** Of the snapshot. */
  revision: number;
  /** Of a plain snapshot. Absent: the default release. */
  kubernetesVersion?: Release | undefined;
  /** Of a plain snapshot of a copy. */
  protections?: Protection[] | undefined;
  /** Absent for a plain snapshot. */
  head?: SectionHead | undefined;
  /** The tenant uid from {@link RecreateResult}, which receives the section in place of the one in its head. */
  successor?: string | undefined;
}

export interface RecreateRequest {
  head: SectionHead;
  /** From the backup of `system`, if there is one. */
  object?: ClusterObject | undefined;
  dryRun?: boolean | undefined;
}

/** Only what is read before admission checks the rest. */
const clusterSchema = v.object({
  metadata: v.looseObject({
    name: v.string(),
    uid: v.string(),
    finalizers: v.optional(v.array(v.string())),
  }),
  spec: v.looseObject({}),
});

export const recreateSchema: v.GenericSchema<unknown, RecreateRequest> = v.strictObject({
  head: headSchema,
  object: v.optional(v.custom<ClusterObject>((object) => v.is(clusterSchema, object), 'must be a Cluster')),
  dryRun: v.optional(v.boolean()),
});

export interface RecreateResult {
  /** Whether this request has created the Cluster object. */
  created: boolean;
  /** The cluster's tenant uid, if it has been deleted since the backup. */
  uid?: string;
  /** How the object differs from the saved one. */
  warnings: string[];
}

export interface RebuildStatus {
  /** `Kept`: the cluster's own storage has survived. */
  phase: 'Clearing' | 'Writing' | 'Done' | 'Kept';
  /** How many records and objects are written. */
  lines: number;
  /** With `Kept`: it was deleted since the backup, so only its tombstones have survived. */
  deleted?: true;
}

const sealingKey = (rootKey: string, uid: string): Promise<Uint8Array> => deriveKey(rootKey, `backup/${uid}`);

export async function seal(secrets: ClusterSecrets, rootKey: string, uid: string): Promise<string> {
  const jwe = new CompactEncrypt(Buffer.from(JSON.stringify(secrets))).setProtectedHeader(JWE);
  return jwe.encrypt(await sealingKey(rootKey, uid));
}

/** Undefined if no key of the ring opens it. */
export function unseal({ sealed, ref }: SectionHead, ring: string): Promise<ClusterSecrets | undefined> {
  return withAnyRootKey(ring, async (key) => {
    const options = { keyManagementAlgorithms: [JWE.alg] };
    const { plaintext } = await compactDecrypt(sealed, await sealingKey(key, ref.uid), options);
    return JSON.parse(Buffer.from(plaintext).toString()) as ClusterSecrets;
  });
}
