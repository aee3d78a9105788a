import { at, mapOf } from '../machinery/api/fields.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { listOf, only, type ResourceList, sameList } from '../machinery/api/resource-lists.ts';
import { logLimited } from '../protocol/platform-errors.ts';
import { countUsage } from './quota-usage.ts';
import { isLostRace } from './runtime/api-error.ts';
import { ControllerClient, core, pathTo } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import { Resources } from './runtime/locate.ts';
import { againIn, type Outcome } from './runtime/outcome.ts';

const quotas = core('resourcequotas');
/** How often a quota is counted again while others are charged to it. */
const ATTEMPTS = 5;

/**
 * Quota recount: puts the limits of a namespace's quotas in force and counts what they bound. Objects are counted after
 * the quota was read, and what is created meanwhile charges the quota, so a count that misses it is not stored.
 */
export const recountQuotas = (cluster: ControllerClient, item: string): Promise<Outcome> =>
  new Recount(cluster).run(item);

/** The state of one run. */
class Recount {
  readonly #cluster: ControllerClient;
  /** Whether a collection took several pages. Such a count is not repeated at once. */
  #isLarge = false;
  #changesAt = Infinity;

  constructor({ connection, pause }: ControllerClient) {
    this.#cluster = new ControllerClient(connection, () => {
      this.#isLarge = true;
      return pause();
    });
  }

  /** The item is a namespace, or a quota entry: that of a new custom resource, or of a changed DeviceClass. */
  async run(item: string): Promise<Outcome> {
    const cluster = this.#cluster;
    if (item.includes('/')) {
      await cluster.enqueueFor(quotas, {}, ({ metadata, spec }) =>
        at(spec, 'hard', item) === undefined ? [] : [{ loop: 'resourcequota', item: metadata.namespace! }],
      );
      return 'done';
    }
    const rows = (await Resources.load(cluster.connection)).all();
    let names = await cluster.names(quotas, { namespace: item });
    for (let attempt = 0; attempt < ATTEMPTS && names.length > 0; attempt++) {
      names = await this.#recount(rows, item, names);
      if (this.#isLarge) break;
    }
    await Promise.all(names.map((name) => this.#enforceLimits(item, name)));
    // The charges that a count keeps losing to make no work, so only the timer retries it for certain.
    if (names.length > 0) return 'later';
    return againIn(Math.max(0, this.#changesAt - cluster.now));
  }

  /** Returns the quotas that changed meanwhile. A slow write does not delay the next count. */
  async #recount(rows: readonly Resource[], namespace: string, names: readonly string[]): Promise<string[]> {
    const writes: Promise<string[]>[] = [];
    try {
      for (const name of names) {
        const quota = await this.#cluster.get(quotas, namespace, name);
        if (quota === undefined) continue;
        const { used, changesAt } = await countUsage(this.#cluster, rows, quota);
        this.#changesAt = Math.min(this.#changesAt, changesAt);
        writes.push(this.#setStatus(quota, used).then((isCurrent) => (isCurrent ? [] : [name])));
      }
    } finally {
      await Promise.all(writes);
    }
    return (await Promise.all(writes)).flat();
  }

  /** Changed limits need not wait for a count that keeps losing to new objects. */
  async #enforceLimits(namespace: string, name: string): Promise<void> {
    const quota = await this.#cluster.get(quotas, namespace, name);
    if (quota === undefined) return;
    // Admission rejects what a limit without a count applies to, which lets the next count succeed.
    await this.#setStatus(quota, only(listOf(mapOf(quota.status).used), Object.keys(listOf(mapOf(quota.spec).hard))));
  }

  /** Returns false if the quota has changed since it was read. Any other error only has the item retried. */
  async #setStatus(quota: KubeObject, used: ResourceList): Promise<boolean> {
    const [hard, status] = [listOf(mapOf(quota.spec).hard), mapOf(quota.status)];
    if (sameList(listOf(status.hard), hard) && sameList(listOf(status.used), used)) return true;
    const path = pathTo(quotas, quota, 'status');
    try {
      await unlessMissing(this.#cluster.api.update(path, { ...quota, status: { ...status, hard, used } }));
    } catch (error) {
      if (isLostRace(error)) return false;
      logLimited('control loop', `resourcequota: ${path}: ${error}`);
      this.#cluster.fail();
    }
    return true;
  }
}
