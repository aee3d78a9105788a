import { readBatch, writeBatch } from '../../src/protocol/batch.ts';
import { Reader } from '../../src/protocol/bytes.ts';
import { type Consistency, isUnconfirmed, POLICY_PREFIXES } from '../../src/protocol/keyspace.ts';
import type { MembersRequest } from '../../src/protocol/members.ts';
import { answerWriter, decodeGet, decodeList, decodeWork, encodeWorkAnswer } from '../../src/protocol/messages.ts';
import { decodeViewList } from '../../src/protocol/replica-view.ts';
import { decodeSeatRequest, writeGrants } from '../../src/protocol/seats.ts';
import { requireOpen, requireOpenFor } from './closed.ts';
import type { Driver } from './driver.ts';
import { nearget, nearlist, nearpolicy, outcome, proposeif } from './nearby-operations.ts';
import { proposeResponse } from './propose-response.ts';
import { Refusal } from './refusal.ts';
import { decodeRowRequest, encodeRow } from './repair.ts';
import { serveMembers } from './serve-members.ts';
import { encodeVersion } from './version-codec.ts';

/** One operation of the Worker's: takes the request's body, answers with an encoded answer, throws Refusal. */
type Operation = (driver: Driver, body: Uint8Array, suspect: number) => Promise<Uint8Array>;

function policy(driver: Driver, body: Uint8Array) {
  requireOpen(driver);
  return driver.readServer.policy(new Reader(body).f64());
}

/** Returns the request if the applied state can serve it without waiting. */
function applied<T extends { consistency: Consistency }>(driver: Driver, request: T): T {
  requireOpen(driver);
  const { consistency } = request;
  const { revision, compacted } = driver.state.scalars;
  if ('revision' in consistency && consistency.revision > revision) throw new Refusal('future', revision);
  if (consistency.type === 'exact' && consistency.revision < compacted) throw new Refusal('compacted', compacted);
  return request;
}

async function peeklist(driver: Driver, body: Uint8Array): Promise<Uint8Array> {
  const request = decodeList(body);
  await driver.reading.pendingWrites.of([request.prefix]);
  return driver.readServer.list(applied(driver, request));
}

const MAX_BATCH_BYTES = 512 << 10;

/** The caller sends the lists that did not fit one by one. */
async function peeklists(driver: Driver, body: Uint8Array): Promise<Uint8Array> {
  const responses: Uint8Array[] = [];
  let bytes = 0;
  for (const request of readBatch(body)) {
    if (bytes > MAX_BATCH_BYTES) break;
    responses.push(await peeklist(driver, request));
    bytes += responses.at(-1)!.length;
  }
  return writeBatch(responses, answerWriter(driver.leader, bytes + 256));
}

const LOCAL = new Map<string, Operation>([
  [
    'get',
    async (driver, body, suspect) => {
      const { consistency, keys, maxBytes } = decodeGet(body);
      await driver.reading.readable(consistency, suspect);
      requireOpenFor(driver, keys);
      if (consistency.type === 'turn') await driver.reading.turnOn(keys[0] ?? '');
      else if (consistency.type === 'linearizable') for (const key of keys) driver.reading.turnDone(key);
      if (isUnconfirmed(consistency)) await driver.reading.pendingWrites.of(keys);
      return driver.readServer.get(keys, maxBytes);
    },
  ],
  [
    'list',
    async (driver, body, suspect) => {
      const request = decodeList(body);
      await driver.reading.readable(request.consistency, suspect);
      if (isUnconfirmed(request.consistency)) await driver.reading.pendingWrites.of([request.prefix]);
      requireOpen(driver);
      return driver.readServer.list(request);
    },
  ],
  [
    'policy',
    async (driver, body, suspect) => {
      await driver.reading.readable({ type: 'linearizable' }, suspect);
      return policy(driver, body);
    },
  ],
  // Passive reads leave Raft alone, so that an idle group stays idle.
  [
    'peekget',
    async (driver, body) => {
      const request = decodeGet(body);
      await driver.reading.pendingWrites.of(request.keys);
      return driver.readServer.get(applied(driver, request).keys);
    },
  ],
  [
    'peekpolicy',
    async (driver, body) => {
      await driver.reading.pendingWrites.of(POLICY_PREFIXES);
      return policy(driver, body);
    },
  ],
  ...Object.entries({ peeklist, peeklists, nearget, nearlist, nearpolicy, outcome, proposeif }),
  // Not passive: each of those waits for a replay, which without a quorum never comes.
  [
    'openview',
    async (driver) => {
      const text = JSON.stringify(driver.tailView.open(await driver.confirm()));
      return answerWriter(driver.leader).raw(new TextEncoder().encode(text)).finish();
    },
  ],
  [
    'listview',
    async (driver, body) => {
      const { end, query } = decodeViewList(body);
      return driver.tailView.list(end, query);
    },
  ],
  ['propose', async (driver, body, suspect) => proposeResponse(driver, await driver.propose(body, suspect))],
  [
    'members',
    async (driver, body, suspect) => {
      const request = parseRequest(body);
      if (suspect !== 0 && driver.leader === suspect) await driver.reading.readable({ type: 'leader' }, suspect);
      // A resumed leader has measured no round trip, and may have been deposed.
      if (driver.isLeader && driver.hasJustResumed) await driver.confirm();
      if (request.action !== 'show' && !driver.isLeader) throw new Refusal('notLeader');
      const text = JSON.stringify(serveMembers(driver, request));
      return answerWriter(driver.leader).raw(new TextEncoder().encode(text)).finish();
    },
  ],
  [
    'remind',
    async (driver, body, suspect) => {
      await driver.reading.readable({ type: 'linearizable' }, suspect);
      if (!driver.isLeader) throw new Refusal('notLeader');
      driver.remindLoops(body[0] === 1);
      return answerWriter(driver.leader).finish();
    },
  ],
  [
    'seats',
    async (driver, body) => {
      if (!driver.isLeader) throw new Refusal('notLeader');
      return writeGrants(answerWriter(driver.leader), driver.seats.claim(decodeSeatRequest(body))).finish();
    },
  ],
  ['state', async (driver, body, peer) => answerWriter(driver.leader).raw(driver.transfer.serve(peer, body)).finish()],
  [
    'sweep',
    async (driver, body, suspect) => {
      await driver.reading.readable({ type: 'linearizable' }, suspect);
      const done = await driver.sweep(new Reader(body).f64());
      return answerWriter(driver.leader).u8(Number(done)).finish();
    },
  ],
  [
    'work',
    async (driver, body, suspect) => {
      const { limit, consistency, after } = decodeWork(body);
      await driver.reading.readable(consistency, suspect);
      return encodeWorkAnswer(driver.leader, driver.state.work(limit, after), driver.state.scalars.revision);
    },
  ],
  [
    'row',
    async (driver, body) => {
      const { place, id } = decodeRowRequest(body);
      const row = place === 'log' ? encodeRow(driver.entry(id)) : encodeVersion(driver.state.version(id));
      return answerWriter(driver.leader, row.length + 16)
        .raw(row)
        .finish();
    },
  ],
]);

/** A follower passes on what only the leader serves, if the Worker could not reach that. `notLeader` has had no effect. */
const orAtLeader =
  (name: string, serve: Operation): Operation =>
  (driver, body, suspect) =>
    suspect === 0
      ? serve(driver, body, suspect)
      : serve(driver, body, suspect).catch((error: unknown) => {
          const needsLeader = error instanceof Refusal && error.status === 'notLeader';
          return (needsLeader && driver.forward(suspect, body, name)) || Promise.reject(error);
        });

/** What a replica does for the Worker and, `state`, for a peer. `suspect` is a leader that the Worker could not reach, or 0. */
export const OPERATIONS: ReadonlyMap<string, Operation> = new Map(
  [...LOCAL].map(([name, serve]) => [name, name === 'state' ? serve : orAtLeader(name, serve)]),
);

function parseRequest(body: Uint8Array): MembersRequest {
  try {
    return JSON.parse(new TextDecoder().decode(body)) as MembersRequest;
  } catch {
    throw new Refusal('malformed');
  }
}
