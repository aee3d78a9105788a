/** The local server of a mixed run: its commands, processes and files. */
import { createHash, createHmac } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTERS_PATH, type ClusterObject } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { replicaName } from '../../../src/protocol/groups/address.ts';
import { tenantUidOf } from '../../../src/protocol/groups/placement.ts';
import { gunwale, outputOf } from '../../e2e/cli/run.ts';
import { type StartedCluster, startLocalCluster } from '../../support/local-cluster.ts';
import { ApiClient } from '../client.ts';
import type { Random } from '../random.ts';
import { DEADLINE_MS, until } from './deadline.ts';

/** As in src/local/process/workerd-config.ts. It names stored data, so it cannot change. */
const REPLICA_NAMESPACE_KEY = 'gunwale-replica';

export class Server {
  cluster: StartedCluster;
  /** The roles of the processes that were killed, in order. */
  readonly killed: string[] = [];
  readonly #flags: string[];

  constructor(cluster: StartedCluster, flags: string[]) {
    this.cluster = cluster;
    this.#flags = flags;
  }

  /** Runs `gunwale` and returns its output. Rejects if it fails or passes the deadline. */
  async command(...args: string[]): Promise<string> {
    const running = gunwale([...args, '--data=data'], this.cluster.folder);
    const timer = setTimeout(() => running.stop(), DEADLINE_MS);
    try {
      return await outputOf(running);
    } catch (error) {
      throw new Error(`gunwale ${args.join(' ')}: ${(error as Error).message}`);
    } finally {
      clearTimeout(timer);
    }
  }

  /** With a new credential, except for `default`. */
  async client(name: string): Promise<ApiClient> {
    if (name === 'default') return new ApiClient(this.cluster.run().kubeconfig);
    const file = join(this.cluster.folder, `${name}.kubeconfig`);
    writeFileSync(file, await this.command('cluster', 'kubeconfig', name), { mode: 0o600 });
    return new ApiClient(file);
  }

  /** A GET as the operator, whose token changes with the root key. */
  async read<T>(name: string, path: string): Promise<T> {
    const { folder } = this.cluster;
    const file = join(folder, 'reader.kubeconfig');
    const operator = readFileSync(join(folder, 'data/operator.kubeconfig'), 'utf8');
    writeFileSync(file, operator.replace('/clusters/system', `/clusters/${name}`), { mode: 0o600 });
    const api = new ApiClient(name === 'default' ? this.cluster.run().kubeconfig : file);
    const { status, body } = await api.call('GET', path).finally(() => api.close());
    if (status !== 200) throw new Error(`GET ${path} of ${name}: ${status} ${body}`);
    return JSON.parse(body);
  }

  /** The prefix of the names of a cluster's Durable Objects. */
  async tenantOf(name: string): Promise<string> {
    if (name === 'default') return this.cluster.tenant;
    if (name === 'system') return name;
    return tenantUidOf((await this.read<ClusterObject>('system', `${CLUSTERS_PATH}/${name}`)).metadata.uid!, undefined);
  }

  /** Resolves when the launcher has started the process again. */
  async killAny(random: Random): Promise<void> {
    const role = random.pick(this.#roles());
    await this.#kill(role, await this.#pid(role));
    this.killed.push(role);
  }

  /** Removes one replica's database. Its process has the file open, so that is killed too. */
  async loseDisk(tenant: string, id: number): Promise<void> {
    const roles = this.#roles();
    const role = roles.length === 1 ? 'api' : `replica-${((id - 1) % (roles.length - 1)) + 1}`;
    const name = `${objectId(replicaName(tenant, 'main', id))}.sqlite`;
    const file = join(this.cluster.folder, 'data', role, REPLICA_NAMESPACE_KEY, name);
    const pid = await this.#pid(role);
    process.kill(pid, 'SIGSTOP');
    try {
      rmSync(file);
      for (const suffix of ['-wal', '-shm']) rmSync(file + suffix, { force: true });
    } finally {
      await this.#kill(role, pid);
    }
  }

  async restart(): Promise<void> {
    const { port } = this.cluster.run();
    await this.cluster.stop();
    this.cluster = await startLocalCluster([...this.#flags, '--port', String(port)], this.cluster.folder);
  }

  #roles(): string[] {
    return Object.keys(this.cluster.run().processes).sort();
  }

  #pid(role: string, other?: number): Promise<number> {
    return until(
      () => `process ${role}`,
      () => {
        const pid = this.cluster.run().processes[role];
        return pid !== other && pid;
      },
    );
  }

  async #kill(role: string, pid: number): Promise<void> {
    process.kill(pid, 'SIGKILL');
    await this.#pid(role, pid);
  }
}

/** What `idFromName` returns in workerd, which names the object's database after it. */
function objectId(name: string): string {
  const key = createHash('sha256').update(REPLICA_NAMESPACE_KEY).digest();
  const half = (data: string | Buffer): Buffer => createHmac('sha256', key).update(data).digest().subarray(0, 16);
  const base = half(name);
  return Buffer.concat([base, half(base)]).toString('hex');
}
