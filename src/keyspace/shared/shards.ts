/** Maps keys to shards. Every key has exactly one shard, so its revisions are comparable. */
import { EVENTS_PREFIX, LEASES_PREFIX } from '../../protocol/storage/keyspace.ts';

/** The shard that every tenant has. It holds every key that is not assigned to another. */
export const MAIN = 'main';

/**
 * The resources that may have their own shard, with their key prefixes. No other key has to commit together with them.
 */
export const SHARDABLE: Readonly<Record<string, string>> = {
  events: EVENTS_PREFIX,
  leases: LEASES_PREFIX,
};

/** A shard beside `main`: its name, which is part of storage names, and the resources that live in it. */
export interface ShardSpec {
  name: string;
  resources: string[];
  /** Replicas to ask first. */
  replicas: number[];
}

/** Why a resource cannot have its own shard; undefined if it can. */
export const unshardable = (resource: string): string | undefined =>
  Object.hasOwn(SHARDABLE, resource)
    ? undefined
    : 'only events and leases can have their own shard, because the writes of other resources span several keys';

/** Whether a key or prefix depends on the shard map. */
export const mayLeaveMain = (path: string): boolean =>
  Object.values(SHARDABLE).some((prefix) => path.startsWith(prefix) || prefix.startsWith(path));

/** Whether the shard's loss must hold nothing up. Its reads and writes take the policy from `main`. */
export const isExpendable = ({ resources }: ShardSpec): boolean => !resources.includes('leases');

export const shardNames = (shards: readonly Pick<ShardSpec, 'name'>[]): string[] => [
  MAIN,
  ...shards.map(({ name }) => name),
];

/** Whether exactly these resources each have a shard to themselves. */
export const isShardedBy = (shards: readonly Pick<ShardSpec, 'resources'>[], wanted: readonly string[]): boolean =>
  shards
    .map(({ resources }) => resources.join('+'))
    .sort()
    .join() === wanted.toSorted().join();

/** Describes the first error in a tenant's shards; undefined if they are valid. */
export function shardsFault(shards: readonly Pick<ShardSpec, 'name' | 'resources'>[]): string | undefined {
  const names = new Set([MAIN]);
  const taken = new Set<string>();
  for (const { name, resources } of shards) {
    if (!/^[a-z0-9-]{1,63}$/.test(name)) return `shard name "${name}" must be lower-case letters, digits and dashes`;
    if (names.has(name)) return `shard name "${name}" is taken`;
    names.add(name);
    for (const resource of resources) {
      if (unshardable(resource)) return `resource "${resource}": ${unshardable(resource)}`;
      if (taken.has(resource)) return `resource "${resource}" is in two shards`;
      taken.add(resource);
    }
  }
  return undefined;
}

/** The key prefixes of a shard beside `main`. */
export const prefixesOf = ({ resources }: ShardSpec): string[] => resources.map((name) => SHARDABLE[name]!);

/** Finds the shard of a key; shards are numbered, `main` is 0. */
export class Placement {
  readonly #prefixes: { prefix: string; shard: number }[];

  constructor(shards: readonly ShardSpec[]) {
    this.#prefixes = shards.flatMap((spec, i) => prefixesOf(spec).map((prefix) => ({ prefix, shard: i + 1 })));
  }

  /** The shard of a key, or of a prefix of keys that lies within one shard. */
  of(key: string): number {
    return this.#prefixes.find(({ prefix }) => key.startsWith(prefix))?.shard ?? 0;
  }

  /** The shards that hold keys below a prefix, `main` first. */
  below(prefix: string): number[] {
    const own = this.of(prefix);
    if (own !== 0) return [own];
    const inner = this.#prefixes.filter((entry) => entry.prefix.startsWith(prefix)).map(({ shard }) => shard);
    return [...new Set([0, ...inner])].sort((a, b) => a - b);
  }
}
