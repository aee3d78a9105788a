import type { KubeObject } from '../../machinery/api/object.ts';
import type { Keyspace, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';

export const parseRecord = (record: StoredRecord | undefined): KubeObject | undefined =>
  record && parseJsonBytes<KubeObject>(record.value);

/** Reads objects by key, confirmed by a quorum; undefined where there is none. */
export async function readStored(keyspace: Keyspace, keys: string[]): Promise<(KubeObject | undefined)[]> {
  const { records } = await keyspace.get(keys, { type: 'linearizable' });
  return records.map(parseRecord);
}

/** Storage keys of the objects that tokens are bound to. */
export const keys = {
  serviceAccount: (namespace: string, name: string) => `/registry/serviceaccounts/${namespace}/${name}`,
  pod: (namespace: string, name: string) => `/registry/pods/${namespace}/${name}`,
  secret: (namespace: string, name: string) => `/registry/secrets/${namespace}/${name}`,
  node: (name: string) => `/registry/minions/${name}`,
};

/** The claim of a service account token that names the issued credential with which it ends. */
export const CREDENTIAL_CLAIM = 'gunwale.dev/credential';
