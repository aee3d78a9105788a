/** Where clusters get their settings. `src/deployment/environment.ts` chooses the implementation. */
import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import type { Release } from '../../machinery/api/releases.ts';
import type { Config } from '../config/index.ts';
import type { KeyKind } from './credentials.ts';
import type { StoredSettings } from './settings.ts';
import type { TenantRef } from './tenant-ref.ts';

/** Immutable: a reload replaces it. */
export interface SettingsSource {
  /** Without `replicas`, the placement gives them. `together` holds for every cluster. */
  readonly defaultTenant: Pick<Config['tenant'], 'uid' | 'name' | 'together' | 'local'> & { replicas?: number[] };
  /** If so, each isolate must check that the stored objects reflect the settings. */
  readonly changesWithoutWrite: boolean;
  of(uid: string): TenantSource;
  /** What a cluster's own isolate needs to build its source. It holds no secret of another cluster. */
  textFor(uid: string): string | undefined;
}

/** The source of one cluster's settings. */
export interface TenantSource {
  /** For messages. */
  readonly description: string;
  /** Why the operator cannot store other settings; undefined if that is possible. */
  readonly changeError?: string;
  /** If not, the cluster is created by its first request, and `stored` may be undefined below. */
  readonly needsRecord: boolean;
  /** Whether the start of an isolate is a restart of the server. */
  readonly restartsWithIsolate: boolean;
  /** Besides `main`, until the stored settings name others. */
  readonly shards: Config['tenant']['shards'];
  /** The Kubernetes release that the source asks for. The cluster has the one that is stored. */
  readonly requestedVersion?: Release | undefined;
  /** What a backup must hold besides the record. */
  readonly backup?: string;
  /** Throws an Error that names an invalid field. */
  load(ref: TenantRef, stored: StoredSettings | undefined): Config;
  /** Before defaults: a loaded configuration is not valid input. */
  given(stored: StoredSettings | undefined): Partial<Config>;
  /** What the first change of the record starts from. */
  firstRecord(ref: TenantRef, defaultConfig: () => Promise<Config | undefined>): Promise<StoredSettings>;
  /** Whether the operator supplies this key, so that the server cannot rotate it. */
  suppliesKey(kind: KeyKind, stored: StoredSettings | undefined): boolean;
  /** Where to find the supplied keys, as a sentence. */
  readonly keysHint?: string;
}

export const shardsOf = (source: TenantSource, stored: StoredSettings | undefined): readonly ShardSpec[] =>
  stored?.shards ?? source.shards;
