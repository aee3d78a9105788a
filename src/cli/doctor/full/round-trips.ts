/** Compares the time of each verb with the round trips that docs/performance.md states for it. */
import { ignoreStatus } from '../../shared/client.ts';
import type { MembersResponse } from '../../shared/cluster-api.ts';
import { retry } from '../../shared/retry.ts';
import { clusterUrl } from '../../shared/target.ts';
import { CONFIG_MAPS, type FullCheck, type TemporaryCluster } from './temporary-cluster.ts';

/** Round trips in ms: from the Worker to the leader, from there to a majority, and from the Worker to the nearest replica. */
export interface Distances {
  leader: number;
  quorum: number;
  nearest: number;
}

const once = ({ leader, quorum }: Distances): number => leader + quorum;
/** A client cannot choose its isolate, and one that has not cached the object reads it first. */
const afterRead = (distances: Distances): number => distances.leader + once(distances);

const EXPECTED = {
  create: once,
  get: once,
  list: once,
  update: afterRead,
  patch: afterRead,
  delete: afterRead,
  'stale list': ({ nearest }: Distances): number => nearest,
} as const;

type Verb = keyof typeof EXPECTED;
/** `client` has the times of requests that the Worker serves by itself. */
export type Samples = Record<Verb | 'client', number[]>;

const VERBS = Object.keys(EXPECTED) as Verb[];
const ROUNDS = 6;
const DISTANCE_SAMPLES = 4;
/** For CPU time and disk writes. */
const WORK_MS = 150;
/** Raft's timeouts grow with the round trip only up to this. */
const MAX_DISTANCE_MS = 1_000;
/** Behind the modelled figures of docs/performance.md. */
const ASSUMED_DISTANCE_MS = 100;

export const roundTrips: FullCheck = async (cluster) => {
  if (cluster.options.isLocal) return { skipped: 'the Worker and the replicas run on one machine' };
  const before = await measureDistances(cluster);
  const longest = Math.max(...before.flatMap(({ leader, quorum }) => [leader, quorum]));
  cluster.observe('round trip between regions', `${ASSUMED_DISTANCE_MS} ms`, `${Math.round(longest)} ms`);
  requireNear(before);
  const samples = Object.fromEntries(['client', ...VERBS].map((name) => [name, [] as number[]])) as Samples;
  for (let round = 0; round < ROUNDS; round++) await measureRound(cluster, `trip-${round}`, samples);
  return judgeRoundTrips(samples, [...before, ...(await measureDistances(cluster))]);
};

/** Several times, because requests may reach Workers in different places. */
async function measureDistances(cluster: TemporaryCluster): Promise<Distances[]> {
  const { timeoutMs, signal } = cluster.options;
  const measure = async (): Promise<Distances> => distancesOf(await cluster.group());
  const measured: Distances[] = [];
  while (measured.length < DISTANCE_SAMPLES) measured.push(await retry(timeoutMs, measure, () => !signal.aborted));
  return measured;
}

export function distancesOf({ members, replicas = [] }: MembersResponse): Distances {
  const leader = replicas.find(({ id }) => id === members.leader)?.roundTripMs;
  if (typeof leader !== 'number') throw new Error('the Worker cannot reach the leader, so writes take a detour');
  const followers = (members.roundTrips ?? []).filter(({ id }) => id !== members.leader && members.voters.includes(id));
  const quorum = [0, ...followers.map(({ ms }) => ms).sort((a, b) => a - b)][members.voters.length >> 1];
  if (quorum === undefined) throw new Error('the leader has measured no round trip to a majority');
  return { leader, quorum, nearest: Math.min(...replicas.map(({ roundTripMs }) => roundTripMs ?? Infinity)) };
}

/** One slow sample may be noise, and a fast one may come from a Worker beside the leader. */
function requireNear(measured: Distances[]): void {
  const ms = measured.map(({ leader, quorum }) => Math.max(leader, quorum)).sort((a, b) => b - a)[1]!;
  if (ms > MAX_DISTANCE_MS)
    throw new Error(
      `a round trip to the leader or its majority takes ${Math.round(ms)} ms, and timeouts allow for ${MAX_DISTANCE_MS}: choose nearer locations`,
    );
}

/** Each object changes once, since a change after another isolate's takes more round trips. */
async function measureRound(cluster: TemporaryCluster, prefix: string, samples: Samples): Promise<void> {
  const { client, options } = cluster;
  const timed = async <T>(name: keyof Samples, request: () => Promise<T>): Promise<T> => {
    options.signal.throwIfAborted();
    const started = performance.now();
    const response = await request();
    samples[name].push(performance.now() - started);
    return response;
  };
  // No cluster can have this name, so the Worker responds without a call. The first request opens the connection.
  const worker = client.at(clusterUrl(client.target.server, '-')).withCredentials({});
  const ping = (): Promise<unknown> => worker.text('GET', '/version').catch(ignoreStatus(404));
  await ping();
  await timed('client', ping);
  const path = (suffix: string): string => `${CONFIG_MAPS}/${prefix}-${suffix}`;
  const created = await timed('create', () => cluster.createConfigMap(`${prefix}-a`));
  await timed('update', () => client.text('PUT', path('a'), { ...created, data: {} }));
  await timed('get', () => client.text('GET', path('a')));
  await timed('create', () => cluster.createConfigMap(`${prefix}-b`));
  await timed('patch', () => cluster.changeConfigMap(`${prefix}-b`, 'patched'));
  await timed('create', () => cluster.createConfigMap(`${prefix}-c`));
  await timed('delete', () => client.text('DELETE', path('c')));
  await timed('list', () => client.text('GET', CONFIG_MAPS));
  await timed('stale list', () => client.text('GET', `${CONFIG_MAPS}?resourceVersion=0`));
}

/** Noise only adds time, so the fastest request of each verb is held against the longest distances. Throws on an excess. */
export function judgeRoundTrips(samples: Samples, measured: Distances[]): string {
  const longest = (name: keyof Distances): number => Math.round(Math.max(...measured.map((one) => one[name])));
  const distances = { leader: longest('leader'), quorum: longest('quorum'), nearest: longest('nearest') };
  const client = Math.min(...samples.client);
  const jitter = Math.max(...samples.client) - client;
  const slack = WORK_MS + once(distances) / 2 + jitter;
  const verbs = VERBS.map((verb) => {
    const ms = Math.round(Math.max(0, Math.min(...samples[verb]) - client));
    const expected = EXPECTED[verb](distances);
    return { text: `${verb} ${ms} (${expected})`, isSlow: ms > expected + slack };
  });
  const listed = (some: typeof verbs): string => some.map(({ text }) => text).join(', ');
  const basis = `client ${Math.round(client)}, leader ${distances.leader}, quorum ${distances.quorum}`;
  const summary = `ms beyond the client's round trip (expected): ${listed(verbs)}; round trips: ${basis}`;
  const slow = verbs.filter(({ isSlow }) => isSlow);
  if (slow.length > 0) throw new Error(`slower than its round trips explain: ${listed(slow)}. All in ${summary}`);
  return summary;
}
