import type { Guard } from '../guards.ts';

const CONNECTION = 'src/keyspace/client/watch-connection.ts';
const SOCKETS = 'durable-objects/replica/object/sockets.ts';
const GATE = 'src/apiserver/flowcontrol/watch-gate.ts';
const LOADS = 'src/apiserver/policy/shared-loads.ts';

const TESTS = 'test/unit/keyspace/watch-connection.guards.test.ts';
const INTACT = `${TESTS} > nothing is lost or repeated > when`;
const REPLICA = 'test/unit/durable-objects/replica/sockets.test.ts';
const GATES = 'test/unit/apiserver/flowcontrol/watch-gate.guards.test.ts';
const LOADING = 'test/unit/apiserver/policy/shared-loads.guards.test.ts';

const HIBERNATES = `${INTACT} the replica hibernates, which costs one message and wakes no other replica`;
const OPENS_MEANWHILE = `${INTACT} a watch opens while the replica asks for the others`;
const OWNER_ENDS = `${INTACT} the request that dialled ends, and the group is not woken for that`;
const QUOTA = `${REPLICA} > rejects the watches beyond its quota, counts those that wait, and frees it with the socket`;
const STORM = `${GATES} > a storm > opens 32 watches at a time, rejects those that cannot wait, and lets other requests pass`;

const entries: [guard: string, file: string, find: string, replace: string, test: string][] = [
  [
    "a socket carries one tenant's watches",
    CONNECTION,
    'const shared = new WeakMap<ShardMemory, Map<number, WatchConnection>>();',
    'const all = new Map(); const shared = { get: () => all, set: () => undefined };',
    `${TESTS} > one socket > belongs to one tenant`,
  ],
  [
    'a stream that is sent again has a new id',
    CONNECTION,
    'stream.id = ++this.#lastId;',
    'stream.id ||= ++this.#lastId;',
    OPENS_MEANWHILE,
  ],
  [
    'the old id is closed at the replica',
    CONNECTION,
    'if (isSameSocket) this.send',
    'if (false) this.send',
    OPENS_MEANWHILE,
  ],
  [
    'a stream with unread frames does not continue from its cursor',
    'src/keyspace/client/watch.ts',
    'this.#inbox.isEmpty && !this.#inbox.hasGap ?',
    'true ?',
    `${INTACT} the replica hibernates while frames wait for their reader`,
  ],
  ['the Worker sends its streams when asked', CONNECTION, 'kind === REPLY.resend', 'false', HIBERNATES],
  [
    'a replica asks for the streams at the first change',
    'durable-objects/keyspace/watch.ts',
    'return;\n    this.#sink.changed?.();',
    'return;',
    HIBERNATES,
  ],
  [
    'a replica asks for the streams at the first credit',
    SOCKETS,
    'if (kind === REQUEST.control) this.#requestStreams(peer);',
    '',
    `${INTACT} the replica hibernates while a watch has no credit`,
  ],
  [
    'the socket of a single watch is closed after a hibernation',
    'durable-objects/replica/object/watch-peer.ts',
    "else closeQuietly(this.socket, GOING_AWAY, 'watch is lost');",
    '',
    `${TESTS} > with a replica of release 0.4.0 > each watch has a socket, also across hibernation`,
  ],
  ['a socket is replaced before its request ends', CONNECTION, 'this.#ownerlessMs >= REPLACE_MS', 'false', OWNER_ENDS],
  [
    'the replaced socket is closed',
    CONNECTION,
    '    this.#socket?.close();\n    this.#socket = socket;',
    '    this.#socket = socket;',
    OWNER_ENDS,
  ],
  [
    'a socket that nobody takes over is given up in time',
    CONNECTION,
    'this.#ownerlessMs >= GIVE_UP_MS',
    'false',
    `${INTACT} that request ends after the runtime has cancelled the others, and a new one comes`,
  ],
  [
    'a heartbeat notices a cancelled owner',
    CONNECTION,
    'stream.missed >= MISSED_HEARTBEATS',
    'false',
    `${INTACT} the runtime cancels that request without notice`,
  ],
  [
    'the streams of cancelled requests are freed',
    CONNECTION,
    'this.#checks - stream.checks > MISSED_CHECKS',
    'false',
    `${TESTS} > one socket > frees the watches of requests that the runtime has cancelled`,
  ],
  [
    'a socket that starts no stream is given up',
    CONNECTION,
    'this.#records === recordsBefore',
    'false',
    `${INTACT} it cancels a request that is dialling`,
  ],
  [
    'only watches wait at the first gate',
    'src/apiserver/flowcontrol/watch-stage.ts',
    " || peekRequestInfo(request)?.verb !== 'watch'",
    '',
    `${GATES} > a storm > does not hold back a list of pods?watch=false there`,
  ],
  [
    'invented names share one allowance',
    'src/deployment/router.ts',
    '!== undefined ? name : undefined;',
    '!== undefined ? name : name;',
    `${GATES} > a storm > of invented names counts as one cluster, and leaves room for the others`,
  ],
  [
    "a client does not wait behind another's slow watches",
    GATE,
    'next !== undefined && this.#tryRun(next)',
    'false',
    `${GATES} > a gate > gives a client the turns that it frees, although another's slow watches came first`,
  ],
  [
    'a silent socket is given up',
    'src/keyspace/client/watch-socket.ts',
    'overdue >= PONG_CHECKS',
    'false',
    `${INTACT} the socket falls silent`,
  ],
  [
    'a replica without a leader takes over no stream',
    SOCKETS,
    '!resumes || this.#isDoubtful',
    '!resumes',
    `${TESTS} > a replica that has lost its leader takes over no stream without a quorum`,
  ],
  [
    'a stream that was closed while it waited is not started',
    SOCKETS,
    '      if (peer.streams.get(id) !== stream) return;\n',
    '',
    `${TESTS} > one socket > ignores a stream that was given up, also when it starts late`,
  ],
  [
    'a closed watch is freed at the replica',
    SOCKETS,
    'kind === REQUEST.close) this.#drop(stream);',
    'kind === REQUEST.close) return undefined;',
    `${TESTS} > one socket > frees a closed watch at the replica, and closes with the last`,
  ],
  ["a replica's watches have a quota", SOCKETS, '!watchQuota.admits(stream.bytes, held)', 'false', QUOTA],
  [
    'a closed socket frees its quota',
    SOCKETS,
    'for (const stream of peer.streams.values()) this.#drop(stream);',
    '',
    QUOTA,
  ],
  [
    'one message causes a bounded amount of reading',
    'durable-objects/keyspace/watch.ts',
    'watcher.credit > 0 && this.#canFeed',
    'watcher.credit > 0',
    `${REPLICA} > reads for only a part of the watches that one message opens, and for the others in later turns`,
  ],
  [
    'a malformed message does not stop the replica',
    SOCKETS,
    "this.gone(socket, PROTOCOL_ERROR, 'malformed message');",
    'this.dismiss();',
    `${REPLICA} > closes only the socket that sends a truncated spec`,
  ],
  ['watches open at a bounded pace', 'src/apiserver/app.ts', '  watchPacing,\n', '', STORM],
  [
    'watches wait outside a new isolate',
    'src/deployment/router.ts',
    'paceArrival(original, () => this.#knownName(name), serve)',
    'serve()',
    `${GATES} > a storm > waits outside a new isolate, which loads the policy once`,
  ],
  [
    'a bounded number of watches wait',
    GATE,
    'if (entry.release === undefined) return Promise.resolve(false);',
    '',
    `${GATES} > a gate > runs some, lets as many wait, and rejects the rest`,
  ],
  [
    'a cancelled watch frees its turn',
    GATE,
    'expireIn(this.#running, LAPSE_MS);',
    '',
    `${GATES} > a gate > stops counting a watch that never opens`,
  ],
  [
    'a watch waits for a bounded time',
    GATE,
    'expireIn(queue, MAX_WAIT_MS)',
    'void queue',
    `${GATES} > a gate > rejects a watch that has waited for 20 s`,
  ],
  [
    'other requests do not wait behind watches at the rate limit',
    'src/apiserver/flowcontrol/limits/stage.ts',
    "['watches', ...account]",
    'account',
    `${GATES} > a storm > does not delay the same client's other requests at the rate limit`,
  ],
  [
    'one request takes over a slow load of the policy',
    LOADS,
    'running.newest === newest',
    'true',
    `${LOADING} > a slow load is joined by one more every 3 s, and the first result serves all who wait`,
  ],
  [
    'one request repeats a failed load of the policy',
    LOADS,
    ': outcome.outage === undefined',
    ': true',
    `${LOADING} > after an outage one request loads again, and only that failure is shared`,
  ],
  [
    'one request repeats a load that an overloaded shard has rejected',
    LOADS,
    'error instanceof OverloadedError',
    'false',
    `${LOADING} > an overloaded shard gets one more load, not one from each request`,
  ],
];

export const guards: Guard[] = entries.map(([guard, file, find, replace, test]) => ({
  guard,
  file,
  find,
  replace,
  test,
}));
