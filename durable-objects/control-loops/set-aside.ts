import { builtinRow } from '../../src/apiserver/admission/lookup.ts';
import type { ControllerClient } from '../../src/controllers/runtime/client.ts';
import type { Row } from '../../src/controllers/runtime/work-queue.ts';
import { CONTROLLERS } from '../../src/protocol/services/control-loops.ts';
import { controllerWork } from '../../src/protocol/services/controller-work.ts';
import type { WorkItem } from '../../src/protocol/storage/keyspace.ts';
import { type Attempts, attemptKey } from './attempts.ts';
import type { StoredState } from './stored-state.ts';

const MAX_ITEMS = 32;
/** A longer item is not stored, so only a new row brings it back. */
const MAX_ITEM_LENGTH = 2_000;
const MAX_SHOWN_LENGTH = 320;

/** The queues whose item names one object. */
const SUBJECTS: Partial<Record<Row['loop'], [groupVersion: string, resource: string]>> = {
  replicationcontroller: ['v1', 'replicationcontrollers'],
  replicaset: ['apps/v1', 'replicasets'],
  deployment: ['apps/v1', 'deployments'],
  statefulset: ['apps/v1', 'statefulsets'],
  daemonset: ['apps/v1', 'daemonsets'],
  horizontalpodautoscaler: ['autoscaling/v2', 'horizontalpodautoscalers'],
  job: ['batch/v1', 'jobs'],
  cronjob: ['batch/v1', 'cronjobs'],
  customresourcedefinition: ['apiextensions.k8s.io/v1', 'customresourcedefinitions'],
  apiservice: ['apiregistration.k8s.io/v1', 'apiservices'],
  certificatesigningrequest: ['certificates.k8s.io/v1', 'certificatesigningrequests'],
  'validatingadmissionpolicy-status': ['admissionregistration.k8s.io/v1', 'validatingadmissionpolicies'],
};

interface Item extends Pick<Row, 'loop' | 'item'> {
  /** Of the whole item, which `item` may be only the start of. */
  digest: string;
  /** The resourceVersion of its object. An item without one comes back with a row after `lastRow`. */
  version: string | undefined;
  lastRow: number;
  released?: true;
}

/** Every pass asks for the key of every due entry. */
const keys = new WeakMap<object, string>();

export function keyOfRow(row: Omit<Row, 'id'>): string {
  if (!keys.has(row)) keys.set(row, attemptKey(row.loop, row.at ?? 0, row.item));
  return keys.get(row)!;
}

const digestOf = ({ loop, item }: Row): string => keyOfRow({ loop, item });

function workOf({ loop, item }: Item): WorkItem {
  const controller = CONTROLLERS.find((name) => name === loop);
  return controller ? controllerWork(controller, item) : { loop: loop as WorkItem['loop'], item };
}

/** Undefined if the item names no object, and empty if that is gone. */
async function versionOf(
  cluster: ControllerClient,
  { loop, item }: Pick<Row, 'loop' | 'item'>,
): Promise<string | undefined> {
  const subject = SUBJECTS[loop];
  const resource = subject && builtinRow(...subject);
  const parts = item.split('/');
  if (resource === undefined || parts.length !== (resource.namespaced ? 2 : 1)) return undefined;
  return (await cluster.get(resource, parts.at(-2) ?? '', parts.at(-1)!))?.metadata.resourceVersion ?? '';
}

/** The items that have been given up. Their rows leave the outbox, so they keep nothing awake. */
export class SetAside {
  readonly #state: StoredState;
  readonly #attempts: Attempts;
  #items: Item[];

  constructor(state: StoredState, attempts: Attempts) {
    [this.#state, this.#attempts] = [state, attempts];
    this.#items = state.part('setAside', () => (this.isEmpty ? undefined : this.#items)) ?? [];
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  /** For a condition's message. */
  get names(): string[] {
    return this.#items.map(({ loop, item }) =>
      item === '' ? loop : `${loop} ${JSON.stringify(item.slice(0, MAX_SHOWN_LENGTH))}`,
    );
  }

  has(row: Row): boolean {
    return this.#items.some(({ loop, digest }) => loop === row.loop && digest === digestOf(row));
  }

  /** `lastRow` is the newest row that has been read. */
  async add(cluster: ControllerClient, row: Row, lastRow: number): Promise<void> {
    const version = await versionOf(cluster, row);
    if (version === '') return this.#attempts.reprieve(keyOfRow(row));
    const item = { loop: row.loop, item: row.item.slice(0, MAX_ITEM_LENGTH), digest: digestOf(row), version, lastRow };
    this.#items = [...this.#items, item].slice(-MAX_ITEMS);
    this.#attempts.giveUp(keyOfRow(row));
    await this.#state.save();
    console.error(
      `cluster ${cluster.connection.config.tenant.name}: set aside work that never finished: ${this.names.at(-1)}`,
    );
  }

  /** The next {@link review} queues every item again. */
  releaseAll(): void {
    for (const item of this.#items) item.released = true;
  }

  /** Gives one more trial to the items that are released or have changed. Returns whether there were any. */
  async review(cluster: ControllerClient, rows: readonly Row[]): Promise<boolean> {
    const before = this.#items;
    for (const item of before) {
      const newer = rows.filter(
        (row) => row.loop === item.loop && row.id > item.lastRow && digestOf(row) === item.digest,
      );
      const changed = item.version === undefined ? newer.length > 0 : item.version !== (await versionOf(cluster, item));
      if (!changed && !item.released) continue;
      if (newer.length === 0 && item.item.length < MAX_ITEM_LENGTH) await cluster.enqueue([workOf(item)]);
      for (const key of [item.digest, ...newer.map(keyOfRow)]) this.#attempts.reprieve(key);
      this.#items = this.#items.filter((other) => other !== item);
    }
    return this.#items !== before;
  }
}
