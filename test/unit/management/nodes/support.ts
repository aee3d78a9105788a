import { credentialKey, parseCredential } from '../../../../src/apiserver/policy/issued-credentials.ts';
import { reconcileNodes } from '../../../../src/management/nodes/step.ts';
import { AGENT_PATH } from '../../../../src/protocol/services/tunnel.ts';
import { putJson } from '../../../../src/protocol/storage/json-record.ts';
import type { Answer } from '../../../support/app.ts';
import { withOwners } from '../lifecycle/guards/support.ts';
import { CLUSTERS, type Management } from '../lifecycle/support.ts';

export const HOST = '/clusters/system/gunwale/v1/host';

/** As `withOwners`, with the controller's step for nodes. */
export async function withNodes(): Promise<Management> {
  const m = await withOwners();
  m.steps = { nodes: reconcileNodes };
  return m;
}

/** A mock of a node host, which sends the requests of release 0.4.0. */
export class MockHost {
  readonly #m: Management;
  readonly token: string;
  readonly credentialId: string;

  constructor(m: Management, token: string = m.deployment.operatorToken, credentialId = '') {
    this.#m = m;
    this.token = token;
    this.credentialId = credentialId;
  }

  static async create(m: Management, name: string, scope: object): Promise<MockHost> {
    const { body } = await m.call('POST', `${CLUSTERS}/system/hosts`, { name, expirationSeconds: 86_400, ...scope });
    return new MockHost(m, body.token, body.id);
  }

  /** The number of nodes to run, by cluster. */
  async sync(capacity = 99, id = 'id'): Promise<Record<string, number>> {
    const { body } = await this.#m.call('POST', `${HOST}/sync`, { id, capacity, reports: [] }, this.token);
    return Object.fromEntries(body.clusters.map(({ name, nodes }: { name: string; nodes: number }) => [name, nodes]));
  }

  async requestToken(cluster: string, node = 1, fields: object = {}): Promise<Answer> {
    const { uid } = (await this.#m.get(cluster)).metadata;
    return this.#m.call('POST', `${HOST}/token`, { id: 'id', cluster, uid, node, ...fields }, this.token);
  }

  /** Returns the node's token. */
  async startNode(cluster: string, node = 1): Promise<string> {
    await this.sync();
    const { token } = (await this.requestToken(cluster, node)).body;
    return (await join(this.#m, cluster, `gunwale-${node}`, token)).body.token;
  }
}

export const join = (m: Management, cluster: string, name: string, token: string): Promise<Answer> =>
  m.call('POST', `/clusters/${cluster}${AGENT_PATH}/join`, { name }, token);

export const renew = (m: Management, cluster: string, token: string): Promise<Answer> =>
  m.call('POST', `/clusters/${cluster}${AGENT_PATH}/credential`, {}, token);

export const statusesOf = (m: Management, cluster: string, ...tokens: string[]): Promise<number[]> =>
  Promise.all(tokens.map(async (token) => (await m.call('GET', `/clusters/${cluster}/api`, undefined, token)).status));

export const idOf = (token: string): string => token.split('-')[2]!;

/** Rewrites a credential as release 0.4.0 stores it. */
export async function withoutParent(m: Management, cluster: string, token: string): Promise<string> {
  const [keyspace, key] = [(await m.deployment.find(cluster))!.keyspace(), credentialKey(idOf(token))];
  const [record] = (await keyspace.get([key], { type: 'linearizable' })).records;
  const { parent: _parent, derivedFrom: _from, revision: _revision, ...stored } = parseCredential(record!);
  await keyspace.propose({ conditions: [], operations: [putJson(key, stored)] });
  return token;
}

/** Runs `act` once, just before the next write to this cluster. */
export async function beforeWrite(m: Management, cluster: string, act: () => Promise<unknown>): Promise<void> {
  const { uid } = (await m.deployment.find(cluster))!.ref;
  m.deployment.storage.intercept = async (shard, method) => {
    if (shard !== uid || method !== 'propose') return;
    m.deployment.storage.intercept = undefined;
    await act();
  };
}

/** Records the tunnels that are closed. While `isReachable` is false, every call fails. */
export function mockTunnels(m: Management): { closed: string[]; isReachable: boolean } {
  const tunnels = { closed: [] as string[], isReachable: true };
  const getByName = (name: string) => ({
    async fetch(url: string): Promise<Response> {
      if (!tunnels.isReachable) throw new Error('unreachable');
      if (url.includes('/disconnect')) tunnels.closed.push(name);
      return Response.json({});
    },
  });
  Object.assign(m.deployment.env, { TUNNEL: { getByName } });
  return tunnels;
}
