/**
 * The storage quota. Database sizes differ between replicas, so the leader decides before it appends an entry. There is no
 * alarm to clear: writes resume when compaction has freed enough pages.
 */

import { EVENT_SHARE, MAX_QUOTA_BYTES } from '../../../src/protocol/groups/replica-settings.ts';
import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { type AppliedOperation, proposalOperations } from '../../../src/protocol/storage/commands.ts';
import { isEncrypted, isTerminating } from '../../../src/protocol/storage/encrypted-value.ts';
import { EVENTS_PREFIX, REGISTRY_PREFIX, STAGING_PREFIX } from '../../../src/protocol/storage/keyspace.ts';
import { decodeRecord, HEADER, stampRecord } from '../../../src/protocol/storage/records.ts';
import type { StateMachine } from '../../keyspace/state.ts';
import { Rejection } from '../driver/rejection.ts';
import { FailoverReserve, MAX_RESERVE_BYTES, type Put } from './failover-reserve.ts';

/** How far past the quota the history of permitted updates may grow. */
export const HEADROOM_BYTES: number = 768 << 20;
/** Growth per update of an object that is being deleted: its deletion mark, conditions and their managed fields. */
const TERMINATION_BYTES = 4 << 10;
/** Proposals in flight can pass the quota by this much, in the log and in the state. */
const OVERSHOOT_BYTES = 32 << 20;
const PUBLISHED_CAS = '/registry/configmaps/kube-system/extension-apiserver-authentication';

/** Far below the quota the size is read only once per this many proposals or bytes, because reading it runs a query. */
const UNMEASURED = { proposals: 64, bytes: 1 << 20, below: 64 << 20 };

export class StorageQuota {
  readonly #databaseSize: () => number;
  readonly #eventShare: number;
  #size = Infinity;
  #since = { proposals: 0, bytes: 0 };
  /** While the database is full. `admittedBytes`: of all proposals since, which history may still hold. */
  #full: { reserve: FailoverReserve; admittedBytes: number } | undefined;

  constructor(databaseSize: () => number, hasOnlyEvents = false) {
    this.#eventShare = hasOnlyEvents ? 1 : EVENT_SHARE;
    this.#databaseSize = databaseSize;
  }

  /** Throws the rejection `noSpace` if the proposal would grow a database that has reached `quota` bytes. */
  check(state: Pick<StateMachine, 'get'>, proposal: Uint8Array, quota: number): void {
    const since = this.#since;
    since.bytes += proposal.length;
    const recent = ++since.proposals < UNMEASURED.proposals && since.bytes < UNMEASURED.bytes;
    const forEvents = quota * this.#eventShare;
    if (recent && forEvents - this.#size > UNMEASURED.below) return;
    this.#size = this.#databaseSize();
    this.#since = { proposals: 0, bytes: 0 };
    const excess = this.#size - quota;
    if (this.#size >= forEvents && writesEvent(proposalOperations(proposal))) {
      logPlatformError(
        'storage quota',
        new Error(`events are refused: the database has ${this.#size} bytes and its quota is ${quota}`),
      );
      throw new Rejection('noSpace');
    }
    if (excess < 0) this.#full = undefined;
    else if (!this.#admitsWhenFull(state, proposal, excess, quota)) {
      const cause = `the database has ${this.#size} bytes and its quota is ${quota}: delete objects or raise the quota`;
      logPlatformError('storage quota', new Error(cause));
      throw new Rejection('noSpace');
    }
  }

  #admitsWhenFull(state: Pick<StateMachine, 'get'>, proposal: Uint8Array, excess: number, quota: number): boolean {
    const operations = proposalOperations(proposal);
    if (operations.some(isCopy)) return true;
    this.#full ??= { reserve: new FailoverReserve(), admittedBytes: 0 };
    const { reserve, admittedBytes } = this.#full;
    const size = Math.min(quota, MAX_RESERVE_BYTES);
    // A restart forgets the charges, so the database's size bounds the reserve too. Others' history does not use it up.
    const isOpen = excess <= size + OVERSHOOT_BYTES + Math.min(HEADROOM_BYTES, 2 * admittedBytes);
    const growing = operations.filter((operation): operation is Put => !permitted(state, operation, excess, quota));
    if (!growing.every((put) => isOpen && reserve.take(state, put, size))) return false;
    for (const operation of operations) if (operation.type === 'delete') reserve.release(operation.key);
    this.#full.admittedBytes += proposal.length;
    return true;
  }
}

/** A restore or clone counts its objects against the quota itself. */
const isCopy = (operation: AppliedOperation): boolean => operation.type === 'compact' && Boolean(operation.advanceTo);

/** Even an update that does not grow adds to the history. Only an event's finalizers can still be removed. */
const writesEvent = (operations: AppliedOperation[]): boolean =>
  !operations.some(isCopy) &&
  operations.some(
    (one) =>
      one.type === 'put' &&
      one.key.startsWith(EVENTS_PREFIX) &&
      !isTerminating(decodeRecord(stampRecord(one.body, 0, 0)).value),
  );

/**
 * Graceful deletion and finalizers need updates, and the controllers that carry them out need to renew their leases.
 * A full cluster can also be encrypted and restored, and its CAs rotated.
 */
function permitted(
  state: Pick<StateMachine, 'get'>,
  operation: AppliedOperation,
  excess: number,
  quota: number,
): boolean {
  // The server's own records include the settings that raise the quota.
  if (operation.type !== 'put' || ![REGISTRY_PREFIX, STAGING_PREFIX].some((prefix) => operation.key.startsWith(prefix)))
    return true;
  // An upload has at most the quota of each of three shards, and counts twice while it is in the log.
  const uploadRoom = Math.min(6 * quota, HEADROOM_BYTES + Math.max(0, MAX_QUOTA_BYTES - quota));
  if (operation.key.startsWith(STAGING_PREFIX) && excess <= uploadRoom) return true;
  const current = excess <= HEADROOM_BYTES ? state.get(operation.key)?.record : undefined;
  if (current === undefined) return false;
  if (operation.key === PUBLISHED_CAS) return true;
  const growth = HEADER + operation.body.length - current.length;
  if (growth <= 0 || growth > TERMINATION_BYTES) return growth <= 0;
  const record = decodeRecord(stampRecord(operation.body, 0, 0));
  const encrypts = isEncrypted(record) && !isEncrypted(decodeRecord(current));
  return encrypts || isTerminating(record.value);
}
