/** The cluster that the slow checks work on. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { ClusterObject } from '../../../apiserver/tenants/cluster-resource.ts';
import { MAIN } from '../../../keyspace/shared/shards.ts';
import { postCluster } from '../../cluster/create.ts';
import { deleteCluster } from '../../cluster/delete.ts';
import { untilSettled } from '../../cluster/wait.ts';
import { ApiError, type Client, hasCause, hasStatus } from '../../shared/client.ts';
import { type MembersResponse, membersPath } from '../../shared/cluster-api.ts';
import { clusterPath } from '../../shared/management.ts';
import { retry } from '../../shared/retry.ts';
import { clusterUrl } from '../../shared/target.ts';
import type { Redactor } from '../redact.ts';
import type { Assumption, Outcome } from '../result.ts';
import type { Created } from '../session.ts';

export const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
/**
 * A replica that starts does the work of its overdue alarm. It can leave memory and be started again 10 s after the write,
 * and after 20 s. So the expiry, and the 5 s by which it may be late, lie between those times.
 */
export const EVENT_TTL_SECONDS = 13;
/** How long the cluster outlives the silent watch if the command is killed. */
const SPARE_SECONDS = 1800;
const MIN_WAIT_SECONDS = 120;

const NEEDS_OPERATOR =
  "these checks need the operator's credentials: pass --kubeconfig with the operator.kubeconfig that gunwale deploy or start wrote";
const NEEDS_ROOT_KEY =
  'this Worker serves no further clusters, as when it has no root key: run gunwale deploy --enable-clusters, or doctor without --full';

export interface FullOptions {
  timeoutMs: number;
  silenceMs: number;
  signal: AbortSignal;
  secrets: Redactor;
  /** `gunwale start` runs the deployment. */
  isLocal: boolean;
}

export type FullCheck = (cluster: TemporaryCluster) => Promise<Outcome>;

/** Begins a check that lasts as long as the silence, and returns the function that ends it. */
export type LongCheck = (cluster: TemporaryCluster) => Promise<() => Promise<Outcome>>;

export class TemporaryCluster {
  readonly name = `gunwale-doctor-${randomBytes(6).toString('hex')}`;
  readonly options: FullOptions;
  readonly system: Client;
  /** Has the cluster's own credential once it is created. */
  client: Client;
  /** Whether the silent watch has ended early. Other checks then do not fail for the same cause. */
  cutsSilentWatches = false;
  readonly #operator: Client;
  readonly #observations: Assumption[] = [];
  #mayExist = false;

  constructor(system: Client, options: FullOptions) {
    this.system = system;
    this.options = options;
    this.#operator = system.at(clusterUrl(system.target.server, this.name));
    this.client = this.#operator;
  }

  get lifetimeSeconds(): number {
    return this.options.silenceMs / 1000 + SPARE_SECONDS;
  }

  get #waitSeconds(): number {
    return Math.min(Math.max(MIN_WAIT_SECONDS, this.options.timeoutMs / 1000), SPARE_SECONDS);
  }

  async create(): Promise<string> {
    const { signal, secrets } = this.options;
    signal.throwIfAborted();
    const aborted = once(signal, 'abort');
    const started = performance.now();
    await Promise.race([untilSettled(this.system, await this.#post(), { timeout: this.#waitSeconds }), aborted]);
    signal.throwIfAborted();
    const credential = { user: 'gunwale-doctor', groups: ['system:masters'], expirationSeconds: this.lifetimeSeconds };
    const { token } = await this.system
      .json<{ token: string }>('POST', clusterPath(this.name, 'kubeconfig'), credential)
      .catch(explainRefusal);
    this.client = this.#operator.withCredentials({ authorization: `Bearer ${secrets.add(token)}` });
    await this.group().catch(explainRefusal);
    return `${this.name} was ready in ${seconds(performance.now() - started)}`;
  }

  async #post(): Promise<ClusterObject> {
    // Set first: a request whose response is lost may still have created the cluster.
    this.#mayExist = true;
    // A control loop would wake the cluster, and its timers would hide a late alarm.
    const settings = { controlLoops: 'none', eventTTLSeconds: EVENT_TTL_SECONDS };
    try {
      return await postCluster(this.system, this.name, { ttl: `${this.lifetimeSeconds}s`, settings });
    } catch (error) {
      const lacksRootKey = hasStatus(error, 404) || hasCause(error, 'RootKeyMissing');
      if (lacksRootKey || hasStatus(error, 400, 401, 403, 409, 422)) this.#mayExist = false;
      if (lacksRootKey) throw new Error(`${NEEDS_ROOT_KEY} (${(error as Error).message})`);
      return explainRefusal(error);
    }
  }

  /** Adds to the report of the running check, whether that passes or not. */
  observe(name: string, assumed: string, observed: string): void {
    this.#observations.push({ name, assumed, observed });
  }

  takeObservations(): Assumption[] {
    return this.#observations.splice(0);
  }

  group(): Promise<MembersResponse> {
    return this.#operator.json('GET', membersPath(MAIN));
  }

  createConfigMap(name: string): Promise<Created> {
    return this.client.json('POST', CONFIG_MAPS, { metadata: { name }, data: { value: name } });
  }

  /** Returns the new resourceVersion. */
  async changeConfigMap(name: string, value: string): Promise<string> {
    const { metadata } = await this.client.json<Created>('PATCH', `${CONFIG_MAPS}/${name}`, { data: { value } });
    return metadata.resourceVersion;
  }

  async remove(): Promise<string> {
    if (!this.#mayExist) return 'no cluster was created';
    const remove = (): Promise<void> =>
      deleteCluster(this.system, { name: this.name }, { wait: true, timeout: this.#waitSeconds }).catch(
        (error: unknown) => {
          if (!(error instanceof ApiError && error.status === 404)) throw error;
        },
      );
    try {
      await retry(this.options.timeoutMs, remove, (error) => !hasStatus(error, 401, 403));
    } catch (error) {
      throw new Error(
        `cluster ${this.name} may be left until it expires: run gunwale cluster delete ${this.name} (${(error as Error).message})`,
      );
    }
    return `cluster ${this.name} is deleted`;
  }
}

function explainRefusal(error: unknown): never {
  const isRefused = hasStatus(error, 401, 403) && !hasCause(error, 'OwnerQuotaExceeded');
  throw isRefused ? new Error(`${NEEDS_OPERATOR} (${(error as Error).message})`) : error;
}

export const seconds = (ms: number): string => `${Number((ms / 1000).toFixed(1))} s`;
