/** Reads all objects of a cluster at one revision per shard, while it takes writes. */

import type { Buffer } from 'node:buffer';
import { randomInt } from 'node:crypto';
import type { Config } from '../../apiserver/config/index.ts';
import { passedProtections } from '../../apiserver/config/protections.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { isExpendable, Placement, prefixesOf, type ShardSpec, shardNames } from '../../keyspace/shared/shards.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import { expired, serviceUnavailable } from '../../machinery/status/status.ts';
import {
  CompactedError,
  type Keyspace,
  type ListPage,
  type ListRequest,
  REGISTRY_PREFIX,
  type Revision,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { readCluster } from '../lifecycle/objects.ts';
import { ifGivenUp } from '../shards/availability.ts';
import { isApiObject, lineOf, type PlainRecord } from './entries.ts';
import { formatFor, joinLines, jsonLine, nextChecksum, type SnapshotHeader } from './format.ts';

const AFTER_ALL_KEYS = '\u{10ffff}';

export interface ObjectSource extends Pick<Tenant, 'ref' | 'source' | 'config' | 'settings'> {
  keyspace(): Pick<Keyspace, 'get' | 'list'>;
}

/** Rethrows the error of a shard that cannot be left out. */
type OnFailure = (spec: ShardSpec, error: unknown) => Promise<undefined>;

interface Range {
  prefix: string;
  /** Undefined for `main`. */
  shard: ShardSpec | undefined;
  revision: Revision;
  pin: number;
  after?: string;
}

/** Bootstrap tokens are credentials of one cluster. They are never copied, and a restore leaves them alone. */
export const isBootstrapToken = ({ key, meta }: PlainRecord): boolean =>
  key.startsWith('/registry/secrets/kube-system/') && meta.fields.type === 'bootstrap.kubernetes.io/token';

export async function revisionAt(keyspace: Pick<Keyspace, 'get'>, key: string): Promise<Revision> {
  return (await keyspace.get([key], { type: 'linearizable' })).revision;
}

export class ObjectReader {
  readonly config: Config;
  /** The highest among the shards. */
  readonly revision: Revision;
  /** The resources that are missing or incomplete, because their shard was given up. */
  readonly omitted: Set<string>;
  readonly #tenant: ObjectSource;
  readonly #onFailure: OnFailure;
  readonly #ranges: Range[];

  private constructor(tenant: ObjectSource, onFailure: OnFailure, config: Config, ranges: Range[]) {
    this.config = config;
    this.revision = Math.max(...ranges.map(({ revision }) => revision));
    const missing = config.tenant.shards.filter((spec) => !ranges.some(({ shard }) => shard === spec));
    this.omitted = new Set(missing.flatMap(({ resources }) => resources));
    this.#tenant = tenant;
    this.#onFailure = onFailure;
    this.#ranges = ranges;
  }

  /** Leaves out a shard that can be given up. Only then does it ask `system`, which may be down, what was abandoned. */
  static open(tenant: Tenant, { system }: Deployment): Promise<ObjectReader> {
    return ObjectReader.of(tenant, async (spec, error) => {
      const read = isExpendable(spec) ? undefined : readCluster(system.keyspace(), tenant.ref.name);
      return ifGivenUp({ tenant, cluster: await read?.catch(() => undefined) }, spec)(error);
    });
  }

  static async of(
    tenant: ObjectSource,
    onFailure: OnFailure = (_, error) => Promise.reject(error),
  ): Promise<ObjectReader> {
    const config = await tenant.config();
    const rangesIn = async (shard: ShardSpec | undefined): Promise<Range[]> => {
      const prefixes = shard === undefined ? [REGISTRY_PREFIX] : prefixesOf(shard);
      const revision = await revisionAt(tenant.keyspace(), prefixes[0] ?? '');
      return prefixes.map((prefix) => ({ prefix, shard, revision, pin: randomInt(1, 2 ** 32) }));
    };
    const sides = config.tenant.shards.map((spec) => rangesIn(spec).catch((error: unknown) => onFailure(spec, error)));
    const ranges = (await Promise.all([rangesIn(undefined), ...sides])).flatMap((each) => each ?? []);
    // Checked second: a restore that is not seen here has compacted any revision that shows a part of it.
    const stored = await tenant.settings();
    const state = stored?.state === 'suspended' ? stored.interrupted : stored?.state;
    if (state !== undefined)
      throw serviceUnavailable(`cluster ${tenant.ref.name} cannot be copied while it is ${state}`);
    if (shardNames(shardsOf(tenant.source, stored)).join() !== shardNames(config.tenant.shards).join())
      throw serviceUnavailable(`the shards of cluster ${tenant.ref.name} have just changed: try again`);
    if (releaseOf(stored) !== config.kubernetesVersion)
      throw serviceUnavailable(`the version of cluster ${tenant.ref.name} has just changed: try again`);
    return new ObjectReader(tenant, onFailure, config, ranges);
  }

  get done(): boolean {
    return this.#ranges.length === 0;
  }

  /** Holds memory only until `visit` is finished. The ranges take turns, so that each keeps renewing its pin. */
  async nextPage(visit: (records: StoredRecord[]) => unknown, signal?: AbortSignal): Promise<void> {
    const range = this.#ranges[0]!;
    const list = (request: ListRequest): Promise<ListPage> =>
      this.#list(range, request)
        .catch((error: unknown) => this.#giveUp(range, error))
        .catch(explainCompaction);
    // While resources move, `main` also has keys that belong to another shard.
    const placement = new Placement(this.config.tenant.shards);
    const isCopied = (record: StoredRecord): boolean =>
      isApiObject(record) && !isBootstrapToken(record) && placement.of(record.key) === placement.of(range.prefix);
    const query = { prefix: range.prefix, after: range.after };
    const after = await visitPage({ list }, query, (records) => visit(records.filter(isCopied)), signal);
    this.#ranges.shift();
    if (after !== undefined) this.#ranges.push({ ...range, after });
  }

  /** Returns the range's last page. */
  async #giveUp({ shard, revision }: Range, error: unknown): Promise<ListPage> {
    if (shard === undefined) throw error;
    await this.#onFailure(shard, error);
    // A shard that a change of the map has just retired has handed its objects to another.
    if (!shardsOf(this.#tenant.source, await this.#tenant.settings()).some(({ name }) => name === shard.name))
      throw error;
    for (const resource of shard.resources) this.omitted.add(resource);
    return { records: [], revision, policyRevision: 0, more: false };
  }

  /** Gives up an unfinished read by asking for its last page. If that fails, the pins expire. */
  async close(): Promise<void> {
    const end = (range: Range) => this.#list(range, { prefix: range.prefix, after: AFTER_ALL_KEYS, limit: 0 });
    await Promise.allSettled(this.#ranges.splice(0).map(end));
  }

  /** The leader serves exact reads, and so learns that the history is still needed. */
  #list({ prefix, revision, pin }: Range, request: Omit<ListRequest, 'consistency'>): Promise<ListPage> {
    const mainOnly = prefix === REGISTRY_PREFIX;
    return this.#tenant.keyspace().list({ ...request, mainOnly, pin, consistency: { type: 'exact', revision } });
  }
}

function explainCompaction(error: unknown): never {
  throw error instanceof CompactedError
    ? expired('the cluster was restored or compacted while it was being read: try again')
    : error;
}

function savedSettings(config: Config): SnapshotHeader['settings'] {
  const { serviceClusterIPRange, kubernetesVersion, offline, skipSimulatedWebhooks, simulatedNodes } = config;
  const protections = passedProtections(config);
  return {
    serviceClusterIPRange,
    kubernetesVersion,
    ...(offline && { offline, skipSimulatedWebhooks, simulatedNodes }),
    ...(protections.length > 0 && { protections }),
  };
}

/** The plain file, a page at a time. */
export async function* snapshotChunks(
  reader: ObjectReader,
  now: Date,
  signal?: AbortSignal,
  clusterUid?: string,
): AsyncGenerator<Buffer, void> {
  const { config, revision } = reader;
  const settings = savedSettings(config);
  const header = jsonLine({
    ...formatFor(settings),
    cluster: config.tenant.name,
    clusterUid,
    createdAt: now.toISOString(),
    revision,
    settings,
  });
  const trailer = { objects: 0, checksum: nextChecksum('', header) };
  const chunks = [joinLines([header])];
  const encode = (records: StoredRecord[]): void => {
    const lines = records.map(lineOf);
    trailer.objects += lines.length;
    trailer.checksum = lines.reduce(nextChecksum, trailer.checksum);
    chunks.push(joinLines(lines));
  };
  try {
    while (!reader.done) {
      await reader.nextPage(encode, signal);
      while (chunks.length > 0) yield chunks.shift()!;
    }
  } finally {
    await reader.close();
  }
  yield joinLines([jsonLine({ ...trailer, ...(reader.omitted.size > 0 && { omitted: [...reader.omitted] }) })]);
}
