import { countable, needsValues, usageOf } from '../../src/admission/quota/recount.ts';
import { mapOf } from '../../src/api/fields.ts';
import type { KubeObject } from '../../src/api/object.ts';
import { builtins, type Resource } from '../../src/api/resource.ts';
import { add, listOf, only, type ResourceList, sameList } from '../../src/api/resource-lists.ts';
import { visitPage } from '../../src/keyspace/single-page.ts';
import type { StoredRecord } from '../../src/protocol/keyspace.ts';
import { collectionPrefix } from '../../src/resources/keys.ts';
import { ApiClient, isConflict, type LoopConnection, pathOf, unlessMissing } from './connection.ts';
import { Resources } from './locate.ts';
import type { Outcome } from './outcome.ts';
import { type Pause, pageByPage } from './task.ts';

const quotas = builtins.get('v1')!.get('resourcequotas')!;
/** How often a quota is counted again while others are charged to it. */
const ATTEMPTS = 5;

/**
 * Quota recount: puts the limits of a namespace's quotas in force and counts what they bound. Objects are counted after
 * the quota was read, and what is created meanwhile charges the quota, so a count that misses it is not stored.
 */
export class QuotaRecount {
  readonly #connection: LoopConnection;
  readonly #api: ApiClient;
  readonly #pause: Pause;
  /** Whether a collection took several pages. Such a count is not repeated at once. */
  #isLarge = false;

  constructor(connection: LoopConnection, pause: Pause) {
    this.#pause = pause;
    this.#connection = connection;
    this.#api = new ApiClient(connection);
  }

  /** Counts for every quota of a namespace; `later` where one kept changing. */
  async handle(namespace: string): Promise<Outcome> {
    const rows = (await Resources.load(this.#connection)).all();
    let outcome: Outcome = 'done';
    const prefix = collectionPrefix(quotas, namespace, []);
    const names: string[] = [];
    await this.#walk(prefix, true, (records) => {
      for (const { key } of records) names.push(key.slice(prefix.length));
    });
    for (const name of names) if (!(await this.#recount(rows, namespace, name))) outcome = 'later';
    return outcome;
  }

  async #recount(rows: readonly Resource[], namespace: string, name: string): Promise<boolean> {
    const path = pathOf(quotas, namespace, name);
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const quota = await unlessMissing(this.#api.get(path));
      if (quota === undefined) return true;
      const hard = listOf(mapOf(quota.spec).hard);
      const used = await this.#count(rows, quota);
      if (await this.#setStatus(path, quota, hard, used)) return true;
      if (this.#isLarge) break;
    }
    await this.#enforceLimits(path);
    return false;
  }

  /** Changed limits need not wait for a count that keeps losing to new objects. */
  async #enforceLimits(path: string): Promise<void> {
    const quota = await unlessMissing(this.#api.get(path));
    if (quota === undefined) return;
    const hard = listOf(mapOf(quota.spec).hard);
    const used = only(listOf(mapOf(quota.status).used), Object.keys(hard));
    // Admission rejects what a limit without a count applies to, which lets the next count succeed.
    await this.#setStatus(path, quota, hard, used);
  }

  /** Returns false if the quota has changed since it was read. */
  async #setStatus(path: string, quota: KubeObject, hard: ResourceList, used: ResourceList): Promise<boolean> {
    const status = mapOf(quota.status);
    if (sameList(listOf(status.hard), hard) && sameList(listOf(status.used), used)) return true;
    try {
      await unlessMissing(this.#api.update(`${path}/status`, { ...quota, status: { ...status, hard, used } }));
      return true;
    } catch (error) {
      if (!isConflict(error)) throw error;
      return false;
    }
  }

  async #count(rows: readonly Resource[], quota: KubeObject): Promise<ResourceList> {
    const names = Object.keys(listOf(mapOf(quota.spec).hard));
    let used: ResourceList = {};
    for (const row of rows.filter((one) => countable(one, names))) {
      await this.#walk(collectionPrefix(row, quota.metadata.namespace ?? '', []), !needsValues(row), (records) => {
        used = add(used, usageOf(quota, row, records, this.#connection.now()));
      });
    }
    return used;
  }

  #walk(prefix: string, keysOnly: boolean, visit: (records: StoredRecord[]) => void): Promise<void> {
    return pageByPage(this.#pause, (after) => {
      this.#isLarge ||= after !== '';
      return visitPage(this.#connection.keyspace, { prefix, after, keysOnly }, visit);
    });
  }
}
