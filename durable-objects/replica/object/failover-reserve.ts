/** Room beyond the storage quota for the writes that keep nodes ready, replace pods and update endpoints. */
import type { AppliedOperation } from '../../../src/protocol/storage/commands.ts';
import { REGISTRY_PREFIX } from '../../../src/protocol/storage/keyspace.ts';
import { decodeRecord, HEADER, stampRecord } from '../../../src/protocol/storage/records.ts';
import { type Account, FairShares } from '../../../src/util/fair-shares.ts';
import type { StateMachine } from '../../keyspace/state.ts';

export type Put = Extract<AppliedOperation, { type: 'put' }>;

export const MAX_RESERVE_BYTES: number = 64 << 20;
/** Also bounds the number of charges in memory. */
const MIN_CHARGE_BYTES = 4 << 10;
/** Enough for a condition and its managed fields. */
const STATUS_BYTES = 4 << 10;

/** `owned`: only objects with an owner. `status`: only a small growth of existing objects. */
const RESOURCES: readonly [prefix: string, eligible: 'all' | 'owned' | 'status'][] = [
  ['minions/', 'all'],
  ['csinodes/', 'all'],
  ['volumeattachments/', 'all'],
  ['leases/', 'all'],
  ['services/endpoints/', 'all'],
  ['endpointslices/', 'all'],
  ['pods/', 'owned'],
  ['resourceclaims/', 'owned'],
  ['replicasets/', 'status'],
  ['controllers/', 'status'],
  ['deployments/', 'status'],
  ['statefulsets/', 'status'],
  ['daemonsets/', 'status'],
  ['jobs/', 'status'],
  ['poddisruptionbudgets/', 'status'],
  ['resourcequotas/', 'status'],
];

const isOwned = ({ body }: Put): boolean =>
  decodeRecord(stampRecord(body, 0, 0)).meta.terms.some((term) => term.startsWith('owner:'));

/** Replicas know no users, so the shares are by node and by namespace. Undefined if the write may not use the reserve. */
function accountOf(put: Put, storedBytes: number): Account | undefined {
  const [prefix, eligible] = RESOURCES.find(([one]) => put.key.startsWith(REGISTRY_PREFIX + one)) ?? [];
  if (prefix === undefined || (eligible === 'owned' && !isOwned(put))) return undefined;
  if (eligible === 'status' && (storedBytes === 0 || put.body.length > storedBytes + STATUS_BYTES)) return undefined;
  const [first = '', name] = put.key.slice(REGISTRY_PREFIX.length + prefix.length).split('/');
  if (name === undefined || first === 'kube-node-lease') return ['nodes', name ?? first];
  return first === 'kube-system' ? ['control plane', first] : ['namespaces', first];
}

interface Charge {
  account: Account;
  /** The size of the record before it first used the reserve. */
  baseBytes: number;
  bytes: number;
}

/** Charges each object its net growth, so that a retried write counts once. It lasts while the database is full. */
export class FailoverReserve {
  readonly #shares = new FairShares();
  readonly #charges = new Map<string, Charge>();

  take(state: Pick<StateMachine, 'get'>, put: Put, size: number): boolean {
    const storedBytes = state.get(put.key)?.record.length ?? 0;
    const account = accountOf(put, storedBytes);
    if (account === undefined) return false;
    const { baseBytes = storedBytes, bytes: before = 0 } = this.#charges.get(put.key) ?? {};
    const bytes = Math.max(MIN_CHARGE_BYTES, HEADER + put.body.length - baseBytes);
    if (bytes <= before) return true;
    if (!this.#shares.fitsReserve(account, bytes - before, size)) return false;
    this.#shares.add(account, bytes - before);
    this.#charges.set(put.key, { account, baseBytes, bytes });
    return true;
  }

  release(key: string): void {
    const charge = this.#charges.get(key);
    if (charge !== undefined) this.#shares.add(charge.account, -charge.bytes);
    this.#charges.delete(key);
  }
}
