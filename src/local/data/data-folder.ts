import { randomUUID } from 'node:crypto';
import { chmodSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { isShardedBy, MAIN, shardsFault } from '../../keyspace/shared/shards.ts';
import { DEFAULT_RELEASE, isRelease, RELEASES, type Release } from '../../machinery/api/releases.ts';
import { IGNORE_FILE, markDataFolder, writePrivately } from '../files/files.ts';
import { KUBECONFIG, OPERATOR_KUBECONFIG } from '../kubeconfig/kubeconfig.ts';
import type { Options } from '../options.ts';
import { UsageError } from '../options.ts';

/** Format of the data folder; raised when an older launcher could not read what a newer one wrote. 2 added shards, 3 encrypted Secrets. */
export const FORMAT = 3;
/** The format while cluster `default` is not of the default release, as which an older launcher would serve it. */
const RELEASE_FORMAT = 4;
/** The folder of keys in a data folder. A user may fill it before the first start. */
export const PKI = 'pki';
/** The folder of `npm run dev` in a data folder. */
export const DEVELOPMENT = 'dev';
/** The folder of `gunwale deploy` in a data folder. */
export const DEPLOYMENT = 'cloudflare';
export const DEPLOYMENT_RECORD = join(DEPLOYMENT, 'deployment.json');
const DEFAULT_REPLICAS = 3;
/** The second shard: what changes often and hangs together with nothing else. */
const SECOND_SHARD = { name: 'volatile', resources: ['events', 'leases'] };

const members = v.optional(v.array(v.number()));
const schema = v.object({
  format: v.number(),
  tenant: v.object({ uid: v.string(), name: v.string() }),
  replicas: v.number(),
  processes: v.number(),
  /** Shards beside `main`. */
  shards: v.optional(v.array(v.object({ name: v.string(), resources: v.array(v.string()), members })), []),
  /** Those that the folder was made with, once one has been removed. The flags that made it keep working. */
  firstShards: v.optional(v.array(v.object({ name: v.string(), resources: v.array(v.string()) }))),
  /** Ids of the replicas as last changed; without it the first ones, from 1. Only a hint: the log says who is a member. */
  members,
  /** The same for `system`. */
  systemMembers: members,
  /** The shards that have been created, as `CLUSTER/SHARD`. Absent in the folders of earlier releases. */
  created: v.optional(v.array(v.string())),
  /** Fingerprint of the root key, so that a lost or swapped key is noticed. */
  rootKeyId: v.optional(v.string()),
  /** The release of `default` as last seen; absent for the default one. Only a hint: the cluster stores its own. */
  kubernetesVersion: v.optional(v.string()),
});

/** `DIR/cluster.json`: what a data folder keeps from one start to the next. */
export type ClusterRecord = v.InferOutput<typeof schema>;

/**
 * Opens the data folder, or makes it. `defaultProcesses` is the layout of a new folder that was not asked for one.
 * Throws UsageError when it cannot be used, or was written by another format, or for other replicas, processes or shards
 * than asked for.
 */
export function openDataFolder(options: Options, defaultProcesses: number): ClusterRecord {
  try {
    return readOrMake(options, defaultProcesses);
  } catch (error) {
    if (error instanceof UsageError || !(error instanceof Error && 'code' in error)) throw error;
    throw new UsageError(`${options.data} cannot be the data folder (${error.message}): choose another with --data.`);
  }
}

/** Throws UsageError for a folder that holds something other than Gunwale's data. */
export function assertDataFolder(data: string): void {
  if (!existsSync(data) || ['cluster.json', DEPLOYMENT_RECORD].some((name) => existsSync(join(data, name)))) return;
  if (!statSync(data).isDirectory())
    throw new UsageError(`${data} cannot be the data folder (it is a file): choose another with --data.`);
  const own = [DEVELOPMENT, IGNORE_FILE, PKI];
  if (existsSync(join(data, DEPLOYMENT))) own.push(DEPLOYMENT, KUBECONFIG, OPERATOR_KUBECONFIG);
  if (readdirSync(data).some((name) => !own.includes(name)))
    throw new UsageError(`${data} is not empty and is no data folder of Gunwale: choose another with --data.`);
}

function readOrMake(options: Options, defaultProcesses: number): ClusterRecord {
  const { data } = options;
  const path = join(data, 'cluster.json');
  if (existsSync(path)) {
    const record = matching(options, readRecord(path));
    markDataFolder(data);
    return record;
  }
  assertDataFolder(data);
  const replicas = options.replicas ?? DEFAULT_REPLICAS;
  const shards =
    options.shards === 2 ? [SECOND_SHARD] : (options.shard ?? []).map((name) => ({ name, resources: [name] }));
  const record: ClusterRecord = {
    format: FORMAT,
    tenant: { uid: randomUUID(), name: 'default' },
    replicas,
    processes: checkedProcesses(options.processes ?? defaultProcesses, replicas),
    shards,
    created: [],
  };
  markDataFolder(data);
  chmodSync(data, 0o700);
  try {
    writeFileSync(path, `${JSON.stringify(record, null, 2)}\n`, { mode: 0o600, flag: 'wx' });
  } catch (error) {
    // Of several that make the folder at once, the first counts.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
  return readRecord(path);
}

export function readRecord(path: string): ClusterRecord {
  const failure = new UsageError(`${path} cannot be read: the data folder is damaged or belongs to another program.`);
  let json: unknown;
  try {
    json = JSON.parse(readFileSync(path, 'utf8'));
  } catch {
    throw failure;
  }
  const format = v.safeParse(v.object({ format: v.number() }), json);
  if (format.success && format.output.format > RELEASE_FORMAT) {
    throw new UsageError(
      `${path} has format ${format.output.format}, this version of Gunwale reads format ${RELEASE_FORMAT}: use the version that made the folder, or another folder with --data.`,
    );
  }
  const record = v.safeParse(schema, json);
  if (!record.success) throw failure;
  const problem = shardsFault(record.output.shards);
  if (problem !== undefined) throw new UsageError(`${path}: ${problem}`);
  return record.output;
}

function withFormat(record: ClusterRecord): ClusterRecord {
  const isDefault = (record.kubernetesVersion ?? DEFAULT_RELEASE) === DEFAULT_RELEASE;
  return { ...record, format: isDefault ? Math.min(record.format, FORMAT) : RELEASE_FORMAT };
}

/** False also if every start has failed before it created cluster `default`. */
export function hasCluster(data: string): boolean {
  const path = join(data, 'cluster.json');
  return existsSync(path) && (readRecord(path).created?.includes(`default/${MAIN}`) ?? true);
}

/** The release that `default` last had; undefined for a new folder. Throws UsageError for one that this version lacks. */
export function lastRelease(data: string): Release | undefined {
  const path = join(data, 'cluster.json');
  if (!existsSync(path)) return undefined;
  const { kubernetesVersion = DEFAULT_RELEASE } = readRecord(path);
  if (isRelease(kubernetesVersion)) return kubernetesVersion;
  throw new UsageError(
    `${data} holds a cluster of Kubernetes ${kubernetesVersion}, and this version of Gunwale serves ${RELEASES.join(', ')}: use the version that last ran it.`,
  );
}

function matching(options: Options, record: ClusterRecord): ClusterRecord {
  const shards = record.firstShards ?? record.shards;
  const isSplit = shards.some(({ name }) => name !== SECOND_SHARD.name);
  if (options.shard ? !isShardedBy(shards, options.shard) : isSplit && options.shards !== undefined)
    throw new UsageError(
      `${options.data} was made with other shards: start without the flag, suspend cluster default, and use "gunwale cluster update default --shard".`,
    );
  const made = { replicas: record.replicas, processes: record.processes, shards: shards.length + 1 };
  for (const name of ['replicas', 'processes', 'shards'] as const) {
    const asked = options[name];
    if (asked !== undefined && asked !== made[name]) {
      throw new UsageError(
        `${options.data} was made with --${name} ${made[name]}, not ${asked}: leave --${name} away, or choose another folder with --data.`,
      );
    }
  }
  return record;
}

/** Keeps the ids of the replicas for the next start, which begins to look for them there. */
export function noteMembers(data: string, shard: string, members: number[]): void {
  const record = readRecord(join(data, 'cluster.json'));
  const shards = record.shards.map((spec) => (spec.name === shard ? { ...spec, members } : spec));
  updateRecord(data, shard === MAIN ? { members } : { shards });
}

export function updateRecord(data: string, change: Partial<ClusterRecord>): void {
  const path = join(data, 'cluster.json');
  writePrivately(path, `${JSON.stringify(withFormat({ ...readRecord(path), ...change }), null, 2)}\n`, { flush: true });
}

function checkedProcesses(processes: number, replicas: number): number {
  if (processes !== 1 && processes !== 2 && processes !== replicas) {
    throw new UsageError(`--processes must be 1, 2 or the number of replicas (${replicas}).`);
  }
  return processes;
}

/** The tenant as the Worker's configuration takes it. Members are only a hint: the log says who is one. */
export function tenantOf({ tenant, replicas, members, shards }: ClusterRecord) {
  const first = Array.from({ length: replicas }, (_, i) => i + 1);
  return {
    ...tenant,
    replicas: members ?? first,
    together: true,
    local: true,
    shards: shards.map(({ members, ...shard }) => ({ ...shard, replicas: members ?? first })),
  };
}
