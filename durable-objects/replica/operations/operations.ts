/** The handlers that need only the driver. Each rejects a call by throwing a {@link Rejection}. */
import { type Consistency, isUnconfirmed, POLICY_PREFIXES } from '../../../src/protocol/storage/keyspace.ts';
import { OPERATIONS } from '../../../src/protocol/wire/operations.ts';
import { requireOpen, requireOpenFor } from '../driver/closed.ts';
import type { Driver } from '../driver/driver.ts';
import { Rejection } from '../driver/rejection.ts';
import { encodeRow } from '../sql/repair.ts';
import { encodeVersion } from '../sql/version-codec.ts';
import { type DriverOperation, dispatchTable, type Handler, type Handlers, type Serve } from './dispatch.ts';
import { NEARBY_HANDLERS, propose } from './nearby-operations.ts';
import { serveMembers } from './serve-members.ts';

const LINEARIZABLE: Consistency = { type: 'linearizable' };
const MAX_BATCH_BYTES = 512 << 10;

/** Returns the request if the applied state can serve it without waiting. */
function applied<T extends { consistency: Consistency }>(driver: Driver, request: T): T {
  requireOpen(driver);
  const { consistency } = request;
  const { revision, compacted } = driver.state.scalars;
  if ('revision' in consistency && consistency.revision > revision) throw new Rejection('future', revision);
  if (consistency.type === 'exact' && consistency.revision < compacted) throw new Rejection('compacted', compacted);
  return request;
}

const passiveList: Handler<Driver, 'passiveList'> = async (driver, request) => {
  await driver.readBarrier.pendingWrites.of([request.prefix]);
  return driver.readServer.list(applied(driver, request));
};

const HANDLERS: Handlers<Driver, DriverOperation> = {
  async get(driver, { consistency, keys, maxBytes }, suspect) {
    await driver.readBarrier.readable(consistency, suspect);
    requireOpenFor(driver, keys);
    if (consistency.type === 'lock') await driver.readBarrier.lock(keys[0] ?? '');
    else if (consistency.type === 'linearizable') for (const key of keys) driver.readBarrier.unlock(key);
    if (isUnconfirmed(consistency)) await driver.readBarrier.pendingWrites.of(keys);
    return driver.readServer.get(keys, maxBytes);
  },
  async list(driver, request, suspect) {
    await driver.readBarrier.readable(request.consistency, suspect);
    if (isUnconfirmed(request.consistency)) await driver.readBarrier.pendingWrites.of([request.prefix]);
    requireOpen(driver);
    return driver.readServer.list(request);
  },
  async policy(driver, after, suspect) {
    await driver.readBarrier.readable(LINEARIZABLE, suspect);
    requireOpen(driver);
    return driver.readServer.policy(after);
  },
  async work(driver, { limit, consistency, after }, suspect) {
    await driver.readBarrier.readable(consistency, suspect);
    return { rows: driver.state.work(limit, after), revision: driver.state.scalars.revision };
  },
  propose,
  ...NEARBY_HANDLERS,

  async passiveGet(driver, request) {
    await driver.readBarrier.pendingWrites.of(request.keys);
    return driver.readServer.get(applied(driver, request).keys);
  },
  passiveList,
  async passiveLists(driver, bodies) {
    const responses: Uint8Array[] = [];
    let bytes = 0;
    for (const body of bodies) {
      if (bytes > MAX_BATCH_BYTES) break;
      responses.push(await passiveList(driver, OPERATIONS.passiveList.request.decode(body), 0));
      bytes += responses.at(-1)!.length;
    }
    return responses;
  },
  async passivePolicy(driver, after) {
    await driver.readBarrier.pendingWrites.of(POLICY_PREFIXES);
    requireOpen(driver);
    return driver.readServer.policy(after);
  },
  openView: async (driver) => driver.tailView.open(await driver.confirm()),
  listView: (driver, { end, query }) => driver.tailView.list(end, query),

  async members(driver, request, suspect) {
    if (suspect !== 0 && driver.leader === suspect) await driver.readBarrier.readable({ type: 'leader' }, suspect);
    // A resumed leader has measured no round trip, and may have been deposed.
    if (driver.isLeader && driver.hasJustResumed) await driver.confirm();
    if (request.action !== 'show' && !driver.isLeader) throw new Rejection('notLeader');
    return serveMembers(driver, request);
  },
  async remind(driver, checksTelemetry, suspect) {
    await driver.readBarrier.readable(LINEARIZABLE, suspect);
    if (!driver.isLeader) throw new Rejection('notLeader');
    driver.remindLoops(checksTelemetry);
  },
  seats(driver, request) {
    if (!driver.isLeader) throw new Rejection('notLeader');
    return driver.seats.claim(request);
  },
  async sweep(driver, index, suspect) {
    await driver.readBarrier.readable(LINEARIZABLE, suspect);
    return driver.sweep(index);
  },
  state: (driver, request, peer) => driver.transfer.serve(peer, request),
  row: (driver, { place, id }) =>
    place === 'log' ? encodeRow(driver.entry(id)) : encodeVersion(driver.state.version(id)),
};

/** A follower forwards what only the leader serves, if the Worker could not reach that. `notLeader` has had no effect. */
const orAtLeader =
  (name: string, serve: Serve<Driver>): Serve<Driver> =>
  (driver, body, suspect) =>
    suspect === 0
      ? serve(driver, body, suspect)
      : serve(driver, body, suspect).catch((error: unknown) => {
          const needsLeader = error instanceof Rejection && error.status === 'notLeader';
          return (needsLeader && driver.forward(suspect, body, name)) || Promise.reject(error);
        });

/** By the name on the wire. The query of `state` names the caller, and not a suspect. */
export const DRIVER_OPERATIONS: ReadonlyMap<string, Serve<Driver>> = new Map(
  [...dispatchTable(HANDLERS, ({ leader }) => leader)].map(([name, serve]) => [
    name,
    name === OPERATIONS.state.name ? serve : orAtLeader(name, serve),
  ]),
);
