import {
  replicaSettings,
  STORAGE_LIMITS_KEY,
  type StorageLimits,
} from '../../../src/protocol/groups/replica-settings.ts';
import type { Revision } from '../../../src/protocol/storage/keyspace.ts';
import { decodeRecord } from '../../../src/protocol/storage/records.ts';
import { RETENTION, type RetentionLimits } from '../../keyspace/retention.ts';
import type { StateMachine } from '../../keyspace/state.ts';

/** A replica's settings: those of the binding for the tenant that it describes, otherwise those stored in the shard. */
export class Settings {
  readonly together: boolean;
  readonly #stored: boolean;
  #limits: StorageLimits;
  #policy: Revision = 0;

  constructor(config: string | undefined, tenant: string) {
    const { together, uid = tenant, ...limits } = replicaSettings(config);
    this.together = together;
    this.#stored = config === undefined || uid !== tenant;
    this.#limits = this.#stored ? replicaSettings() : limits;
  }

  /** A change of settings moves the policy revision, so the record is read only then. */
  limits(state: StateMachine | undefined): StorageLimits {
    if (!this.#stored || state === undefined || state.scalars.policy === this.#policy) return this.#limits;
    const record = state.get(STORAGE_LIMITS_KEY)?.record;
    this.#limits = replicaSettings(record && new TextDecoder().decode(decodeRecord(record).value));
    this.#policy = state.scalars.policy;
    return this.#limits;
  }

  /** Limits of history that follow the settings. */
  retention(state: () => StateMachine | undefined): RetentionLimits {
    const seconds = () => this.limits(state()).compactionIntervalSeconds;
    return {
      ...RETENTION,
      get ms() {
        return seconds() * 1000;
      },
    };
  }
}
