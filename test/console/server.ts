/** A server that was started as a user starts it, and its `gunwale` command. */
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { CLUSTERS_PATH, type ClusterObject } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { CredentialRequest, NewCredential } from '../../src/apiserver/tenants/credentials.ts';
import { Client } from '../../src/cli/shared/client.ts';
import { connectionOf } from '../../src/local/kubeconfig/webhook.ts';
import { gunwale } from '../support/agents.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';

export const resources = new AsyncDisposableStack();
afterAll(() => resources.disposeAsync());

const RBAC = '/apis/rbac.authorization.k8s.io/v1';

export class Deployment {
  readonly operatorKubeconfig: string;
  readonly system: Client;
  readonly url: string;

  constructor(operatorKubeconfig: string) {
    this.operatorKubeconfig = operatorKubeconfig;
    this.system = new Client(connectionOf('kubeconfig', operatorKubeconfig));
    this.url = new URL(this.system.target.server).origin;
  }

  /** Standard output of a command that must succeed. */
  async run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await gunwale(this, ...args);
    if (code !== 0) throw new Error(stderr);
    return stdout.trim();
  }

  link(...flags: string[]): Promise<string> {
    return this.run('console', ...flags);
  }

  object(name: string): Promise<ClusterObject> {
    return this.system.json('GET', `${CLUSTERS_PATH}/${name}`);
  }

  issue(name: string, request: CredentialRequest = {}): Promise<NewCredential> {
    return this.system.json('POST', `${CLUSTERS_PATH}/${name}/kubeconfig`, request);
  }

  client(name: string, token: string): Client {
    return this.system.at(`${this.url}/clusters/${name}`).withCredentials({ authorization: `Bearer ${token}` });
  }

  /** Returns an administrator's client. */
  async create(name: string, ...flags: string[]): Promise<Client> {
    await this.run('cluster', 'create', name, ...flags);
    return this.client(name, (await this.issue(name)).token);
  }
}

export async function startServer(...flags: string[]): Promise<Deployment & { local: StartedCluster }> {
  const local = await startLocalCluster(flags);
  const server = Object.assign(new Deployment(join(local.folder, 'data/operator.kubeconfig')), { local });
  resources.defer(() => server.local.stop().then(local.remove));
  return server;
}

/** Gives a user rules in a namespace, or everywhere. */
export async function grant(admin: Client, user: string, rules: object[], namespace?: string): Promise<void> {
  const metadata = { name: `grant-${crypto.randomUUID()}` };
  await admin.json('POST', `${RBAC}/clusterroles`, { metadata, rules });
  const binding = { metadata, roleRef: { kind: 'ClusterRole', ...metadata }, subjects: [{ kind: 'User', name: user }] };
  await admin.json(
    'POST',
    namespace ? `${RBAC}/namespaces/${namespace}/rolebindings` : `${RBAC}/clusterrolebindings`,
    binding,
  );
}
