/** Finds out whether a tenant is suspended without compiling its policy, which may be the reason for the suspension. */

import { notePolicyRevision } from '../apiserver/policy/bundle.ts';
import { type KeyspaceView, type PolicyView, wrap } from '../keyspace/shared/view.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import {
  type Keyspace,
  type ListRequest,
  SETTINGS_KEY,
  SETTINGS_PREFIX,
  type StoredRecord,
} from '../protocol/storage/keyspace.ts';

export type SettingsReader = (
  uid: TenantUid,
  keyspace: KeyspaceView,
) => Promise<{ settings: StoredRecord | undefined }>;

/** A passive read is stale on a replica that is cut off, but a quorum read wakes the Raft group. */
const CONFIRM_INTERVAL_MS = 600_000;

class SuspendedError extends Error {}

const readSettings = async (uid: TenantUid, keyspace: Keyspace): ReturnType<SettingsReader> => {
  const { records, policyRevision } = await keyspace.get([SETTINGS_KEY], { type: 'linearizable' });
  notePolicyRevision(uid, policyRevision);
  return { settings: records[0] };
};

/** The source for a tenant that was suspended when last seen. */
export function whileSuspended(): SettingsReader {
  let confirmAt: number | undefined;
  return (uid, keyspace) => {
    confirmAt ??= Date.now() + CONFIRM_INTERVAL_MS;
    if (Date.now() < confirmAt) return readSettings(uid, keyspace.passive.records);
    confirmAt = undefined;
    return readSettings(uid, keyspace.records);
  };
}

/** A list, so that it shares a call with the policy's. */
const SETTINGS_PAGE: ListRequest = {
  prefix: SETTINGS_PREFIX,
  after: SETTINGS_KEY.slice(0, -1),
  limit: 1,
  consistency: { type: 'linearizable' },
};

/** For the first load of a policy. The settings are read beside its first pages, so this adds no round trip. */
export const unlessSuspended =
  (source: SettingsReader, isSuspended: (record: StoredRecord) => Promise<boolean>): SettingsReader =>
  async (uid, keyspace) => {
    let settings: StoredRecord | undefined;
    let checking: Promise<void> | undefined;
    const check = async (): Promise<void> => {
      settings = (await keyspace.passive.records.list(SETTINGS_PAGE)).records.find(({ key }) => key === SETTINGS_KEY);
      if (settings !== undefined && (await isSuspended(settings))) throw new SuspendedError();
    };
    const gate = (): Promise<void> => (checking ??= check());
    try {
      return await source(uid, { ...gated(keyspace, gate), passive: gated(keyspace.passive, gate) });
    } catch (error) {
      if (error instanceof SuspendedError) return { settings };
      throw error;
    }
  };

const gated = <View extends PolicyView>(view: View, gate: () => Promise<void>): View => ({
  ...view,
  records: wrap(view.records, {
    list: async (request) => (await Promise.all([view.records.list(request), gate()]))[0],
  }),
});
