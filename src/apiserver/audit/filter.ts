import type { UserInfo } from '../../machinery/api/identity.ts';
import type { Config } from '../config/index.ts';
import type { Outbound } from '../outbound/index.ts';
import type { UnverifiedCredential } from '../policy/credential.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { IssuedCredential } from '../policy/issued-credentials.ts';
import type { Stage } from '../request/stage.ts';
import type { StoredSettings } from '../tenants/settings.ts';
import type { Auditor, AuditRecord } from './index.ts';
import type { Layer } from './latency.ts';

/** The variables that the filters add. */
export interface FilterVariables {
  credential?: UnverifiedCredential;
  /** Set if `user` is impersonated. */
  authenticated?: UserInfo;
  issued?: IssuedCredential;
  obtainedWith?: IssuedCredential;
  /** Audit annotations from authentication, which precedes the record. */
  annotations?: Record<string, string>;
  /** For rate limits only: it has the credential, and a cluster's settings cannot hide a header from it. */
  unfilteredHeaders?: Pick<Headers, 'get'>;
  audit: AuditRecord | undefined;
  policy: RequestPolicy;
}

/** The part of `AppDeps` that the filters share. */
export interface FilterDeps {
  config: Config;
  /** The record that `config` was built from. */
  stored?: StoredSettings;
  now: () => Date;
  /** Absent where nothing is audited. */
  auditor?: Auditor;
  /** Reaches peers outside of the cluster; absent where there is no way out. */
  outbound?: Outbound;
  /** Waits so many milliseconds; absent: by the clock. */
  sleep?: (milliseconds: number) => Promise<void>;
  /** Calls the cluster's API as the server itself. */
  loopbackFetch?: (request: Request) => Promise<Response>;
  /** The runtime's `waitUntil`. */
  keep?: (work: Promise<unknown>) => void;
}

export type Filter<Deps = object> = Stage<FilterDeps & Deps, FilterVariables>;

/** Notes in the audit record, if there is one, for how long a layer was waited for. */
export function timed<T>(record: AuditRecord | undefined, layer: Layer, work: Promise<T>): Promise<T> {
  if (record === undefined) return work;
  const started = Date.now();
  return work.finally(() => record.latency.took(layer, Date.now() - started));
}
