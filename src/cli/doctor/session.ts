/** What the checks share, and the record of the objects they create. */

import { randomBytes } from 'node:crypto';
import type { ClusterInfo } from '../../apiserver/tenants/management.ts';
import { MAIN } from '../../keyspace/shared/shards.ts';
import { type Client, hasStatus, ignoreStatus } from '../shared/client.ts';
import { getCluster, type MembersResponse, membersPath } from '../shared/cluster-api.ts';
import { retry } from '../shared/retry.ts';
import { clusterUrl } from '../shared/target.ts';
import type { Outcome } from './result.ts';

export const LABEL = 'gunwale.dev/doctor';

export interface Created {
  metadata: { name: string; uid: string; resourceVersion: string };
}

/** Returns what it observed or why it does not apply, and throws to fail. */
export type Check = (session: Session) => Promise<Outcome>;

/** For a session whose credential was issued for it. */
interface Issuer {
  operator: Client;
  revoke(): Promise<unknown>;
}

export class Session {
  readonly id = randomBytes(6).toString('hex');
  readonly client: Client;
  /** The same cluster with the kubeconfig's own credential. */
  readonly operator: Client;
  readonly #issuer: Issuer | undefined;
  readonly timeoutMs: number;
  readonly #paths = new Set<string>();

  constructor(client: Client, timeoutMs: number, issuer?: Issuer) {
    this.#issuer = issuer;
    this.operator = issuer?.operator ?? client;
    this.client = client;
    this.timeoutMs = timeoutMs;
  }

  async create(collection: string, suffix: string, fields: object = {}, metadata: object = {}): Promise<Created> {
    const name = `gunwale-doctor-${this.id}-${suffix}`;
    const path = `${collection}/${name}`;
    // Recorded first: a request whose response is lost may still have created the object.
    this.#paths.add(path);
    try {
      return await this.client.json('POST', collection, {
        ...fields,
        metadata: { ...metadata, name, labels: { [LABEL]: this.id } },
      });
    } catch (error) {
      if (hasStatus(error, 401, 403)) this.#paths.delete(path);
      throw error;
    }
  }

  /** Describes `default`. Undefined for a local cluster, one without stored settings, or credentials other than the operator's. */
  deployment(): Promise<ClusterInfo | undefined> {
    const root = this.operator.at(clusterUrl(this.operator.target.server, 'default'));
    return getCluster(root).catch(ignoreStatus(401, 403, 404, 409));
  }

  /** Repeats while `judge` throws: a group that just woke up needs a moment to measure round trips and move its leader. */
  judgeGroup(judge: (group: MembersResponse) => Outcome): Promise<Outcome> {
    return retry(this.timeoutMs, async () => {
      try {
        const read = (shard: string): Promise<MembersResponse> => this.operator.json('GET', membersPath(shard));
        const main = await read(MAIN);
        const outcome = judge(main);
        const others = main.shards?.filter((shard) => shard !== MAIN) ?? [];
        for (const shard of others)
          await read(shard)
            .then(judge)
            .catch((cause: Error) => {
              throw new Error(`shard ${shard} (use --shard ${shard}): ${cause.message}`, { cause });
            });
        return typeof outcome === 'string' && others.length > 0
          ? `${outcome}; shards checked too: ${others.join(', ')}`
          : outcome;
      } catch (error) {
        if (hasStatus(error, 401, 403)) return { skipped: 'this credential may not see the replicas' };
        throw error;
      }
    });
  }

  async cleanUp(): Promise<string> {
    const results = await Promise.allSettled([...this.#paths].map((path) => this.client.text('DELETE', path)));
    await this.#issuer?.revoke();
    const left = results.filter((result) => result.status === 'rejected' && !hasStatus(result.reason, 404));
    if (left.length === 0) return 'no test object is left';
    throw new Error(
      `${left.length} test objects may be left: kubectl delete configmaps,csr -n default -l ${LABEL}=${this.id}`,
    );
  }
}
