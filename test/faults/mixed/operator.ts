/** The management operations of a mixed run, each with the command that a user would run. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Members } from '../../../src/protocol/groups/members.ts';
import { REVISIONS_PER_MS } from '../../../src/protocol/groups/recovery.ts';
import type { ApiObject } from '../client.ts';
import { PREFIX, writtenIn } from '../history.ts';
import type { Random } from '../random.ts';
import { type Clients, COLLECTION, type Failure, NAMESPACE } from './clients.ts';
import { until } from './deadline.ts';
import type { Contents } from './record.ts';
import type { Server } from './server.ts';

/** A time in which requests may fail. */
interface Outage {
  start: number;
  end: number;
  excuses(cluster: string, status: number): boolean;
}

const UNDECIDED = 'may still finish the restore';

const contentsOf = (secrets: ApiObject[]): Contents =>
  new Map(secrets.map((secret) => [PREFIX + secret.metadata.name, writtenIn(secret)]));

export class Operator {
  /** Why commands were repeated. */
  readonly repeats: string[] = [];
  readonly #server: Server;
  readonly #random: Random;
  readonly #options: { kills: boolean; shards: number };
  readonly #snapshots: { cluster: Clients; file: string; contents: Contents }[] = [];
  readonly #outages: Outage[] = [];
  #names = 0;

  constructor(server: Server, random: Random, options: { kills: boolean; shards: number }) {
    this.#server = server;
    this.#random = random;
    this.#options = options;
  }

  /** The requests that failed although no operation allows it. */
  unexcused({ name, failures }: Clients): Failure[] {
    return failures.filter(
      (failure) =>
        !this.#outages.some(
          ({ start, end, excuses }) => failure.end > start && failure.start < end && excuses(name, failure.status),
        ),
    );
  }

  async move(name: string, replicas: number): Promise<void> {
    if ((await this.#voters(name)).length === replicas) await this.move(name, replicas === 3 ? 5 : 3);
    await this.#run('cluster', 'update', name, `--replicas=${replicas}`);
    const voters = await this.#voters(name);
    if (voters.length !== replicas) throw new Error(`${name} has the voters ${voters} after a move to ${replicas}`);
  }

  /** Loses the disk of the oldest voter, so that a long run leaves none of the first ones. Returns its id. */
  async loseDisk(name: string, clusters: readonly Clients[]): Promise<number> {
    if ((await this.#voters(name)).length < 3) await this.move(name, 3);
    const lost = Math.min(...(await this.#voters(name)));
    const tenant = await this.#repeat(() => this.#server.tenantOf(name));
    const start = performance.now();
    await this.#server.loseDisk(tenant, lost);
    for (const cluster of clusters) await cluster.revision();
    this.#outages.push({ start, end: performance.now(), excuses: (_, status) => status === 0 || status >= 500 });
    return lost;
  }

  async replace(name: string, id: number): Promise<void> {
    await this.#run('replicas', `--cluster=${name}`, 'replace', String(id));
    if ((await this.#voters(name)).includes(id)) throw new Error(`replica ${id} of ${name} was not replaced`);
  }

  async save(cluster: Clients): Promise<void> {
    const file = `${cluster.name}-${++this.#names}.snapshot`;
    const start = performance.now();
    await this.#run('snapshot', 'save', cluster.name, file);
    const [header, ...lines] = readFileSync(join(this.#server.cluster.folder, file), 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    const own = lines.filter(
      ({ resource, object }) => resource === 'secrets' && object.metadata.namespace === NAMESPACE,
    );
    const contents = contentsOf(own.map(({ object }) => object));
    // With two shards the header may have the other one's revision.
    const revision = this.#options.shards === 1 ? header.revision : undefined;
    cluster.record.copies.push({ name: file, start, revision, contents });
    this.#snapshots.push({ cluster, file, contents });
  }

  async clone(cluster: Clients): Promise<void> {
    const name = `clone-${++this.#names}`;
    const start = performance.now();
    await this.#repeat(async (isRepeated) => {
      // If the cluster exists, `update` waits for it.
      if (isRepeated && (await this.#server.command('cluster', 'list')).includes(`${name} `))
        return this.#server.command('cluster', 'update', name, '--ttl=24h');
      return this.#server.command('cluster', 'create', name, `--from=${cluster.name}`);
    });
    const items = await this.#repeat(async (): Promise<ApiObject[]> => {
      const api = await this.#server.client(name);
      const { status, body } = await api.call('GET', COLLECTION).finally(() => api.close());
      if (status !== 200) throw new Error(`list of ${name}: ${body}`);
      return JSON.parse(body).items;
    });
    cluster.record.copies.push({ name, start, revision: undefined, contents: contentsOf(items) });
    await this.#run('cluster', 'delete', name, '--ignore-not-found');
  }

  /** Restores any earlier snapshot of the cluster. */
  async restore(cluster: Clients): Promise<void> {
    const { file, contents } = this.#random.pick(this.#snapshots.filter((each) => each.cluster === cluster));
    const start = performance.now();
    const floor = await this.#repeat(async () => {
      const lowest = Date.now() * REVISIONS_PER_MS;
      await this.#server.command('snapshot', 'restore', cluster.name, file);
      return lowest;
    });
    const end = performance.now();
    cluster.record.restores.push({ start, end, floor, contents });
    this.#outages.push({ start, end, excuses: (name, status) => name === cluster.name && [410, 503].includes(status) });
    if ((await cluster.revision()) < floor)
      throw new Error(`the restore of ${cluster.name} did not raise its revision`);
    // With two shards, these are in the other one.
    await this.#repeat(async () => {
      const leases = `/apis/coordination.k8s.io/v1/namespaces/${NAMESPACE}/leases`;
      const { status, body } = await cluster.api.call('POST', leases, { metadata: { generateName: 'lease-' } });
      if (status !== 201) throw new Error(`${cluster.name} takes no Lease after a restore: ${body}`);
    });
  }

  async rotateDataKey(cluster: Clients): Promise<void> {
    const from = await cluster.revision();
    const start = performance.now();
    await this.#run('cluster', 'encrypt', cluster.name, '--rotate-key');
    const end = performance.now();
    cluster.record.rotations.push({ start, from, to: await cluster.revision() });
    this.#outages.push({ start, end, excuses: (name, status) => name === cluster.name && status === 410 });
  }

  async rotateKeys(name: string, keys: 'ca' | 'service-account'): Promise<void> {
    await this.#run('cluster', 'rotate', name, `--only=${keys}`);
    await this.#run('cluster', 'rotate', name, `--only=${keys}`, '--finish');
  }

  async rotateRootKey(): Promise<void> {
    await this.#run('root-key', 'rotate');
  }

  async #voters(name: string): Promise<readonly number[]> {
    const read = (): Promise<{ members: Members }> => this.#server.read(name, '/gunwale/shards/main/replicas');
    return (await this.#repeat(read)).members.voters;
  }

  #run(...args: string[]): Promise<string> {
    return this.#repeat(() => this.#server.command(...args));
  }

  /** Only a run with kills repeats anything, and never a restore that may be under way. */
  async #repeat<T>(attempt: (isRepeated: boolean) => Promise<T>): Promise<T> {
    let failure: string | undefined;
    const { result } = await until(
      () => `a command to succeed: ${failure}`,
      async () => {
        try {
          return { result: await attempt(failure !== undefined) };
        } catch (error) {
          failure = (error as Error).message;
          if (!this.#options.kills || failure.includes(UNDECIDED)) throw error;
          this.repeats.push(failure);
          return undefined;
        }
      },
    );
    return result;
  }
}
