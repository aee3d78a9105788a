import type { Guard } from '../guards.ts';

const USAGE = 'test/unit/durable-objects/tunnel/usage.guards.test.ts';
const SPARSE = `${USAGE} > sparse calls add up across hibernations, for their own cluster, with no timer between them`;
const FLOOD = `${USAGE} > an agent's reports cannot flood the ledger, and have a bound`;
const LOST = `${USAGE} > a reading whose response is lost is repeated after ten minutes, and counts once`;

export const guards: Guard[] = [
  {
    guard: 'a tunnel sends no reading that costs more than a small part of its counts',
    file: 'durable-objects/tunnel/usage.ts',
    find: 'this.#worth < seconds',
    replace: 'false',
    test: SPARSE,
  },
  {
    guard: "a tunnel's counts stay apart from those of other clusters in its isolate",
    file: 'durable-objects/tunnel/usage.ts',
    find: 'byId.get(id.toString())',
    replace: '[...byId.values()][0]',
    test: SPARSE,
  },
  {
    guard: 'a tunnel pauses between its readings',
    file: 'durable-objects/tunnel/usage.ts',
    find: 'const PAUSE_MS = 10_000',
    replace: 'const PAUSE_MS = 0',
    test: FLOOD,
  },
  {
    guard: "an agent's count of messages has a bound",
    file: 'durable-objects/tunnel/connection.ts',
    find: 'elapsedSince(this.#reportedAt)',
    replace: 'Infinity',
    test: FLOOD,
  },
  {
    guard: "a silent agent's WebSockets are not counted for ever",
    file: 'durable-objects/tunnel/connection.ts',
    find: 'Date.now() + 2 * SOCKET_REPORT_MS',
    replace: 'Infinity',
    test: `${USAGE} > the WebSockets of an agent that falls silent count for a minute`,
  },
  {
    guard: 'a failing ledger does not keep a tunnel awake',
    file: 'durable-objects/tunnel/usage.ts',
    find: 'pauseMs : PAUSE_AFTER_FAILURE_MS',
    replace: 'pauseMs : pauseMs',
    test: LOST,
  },
  {
    guard: "a tunnel's repeated reading counts once",
    file: 'durable-objects/telemetry/account.ts',
    find: 'unlessRepeated(account, reading.tunnel)',
    replace: 'reading.tunnel',
    test: "test/unit/management/usage/ledger.test.ts > a tunnel's reading adds to the replicas' counts, also after the deletion",
  },
];
