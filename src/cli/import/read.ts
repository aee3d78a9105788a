/** Reads every collection of the source into the staging database. */

import { MAX_SIMULATED_NODES } from '../../apiserver/config/fields/workloads.ts';
import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import type { Entry } from '../../apiserver/management/snapshots/entries.ts';
import { withoutRealNodes } from '../../apiserver/management/snapshots/real-nodes.ts';
import { UsageError } from '../../local/usage.ts';
import { at, mapOf, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { hasStatus, RequestError } from '../client.ts';
import { progressPrinter } from '../snapshot/source.ts';
import {
  builtInCollections,
  type Collection,
  customCollection,
  groupsOf,
  isBuiltInGroup,
  nameOfResource,
  pathOf,
} from './discovery.ts';
import type { ImportFlags } from './flags.ts';
import { labelOf, Notes } from './notes.ts';
import { entryFor } from './objects.ts';
import { type BadResponse, isLocalFailure, type Source } from './source.ts';
import type { Staging } from './staging.ts';

/** Of a list whose continue token keeps expiring. */
const LIST_ATTEMPTS = 3;
const DEFINITIONS = '/registry/apiextensions.k8s.io/customresourcedefinitions/';

export interface ReadOptions extends Pick<ImportFlags, 'namespaces' | 'includeSecrets'> {
  settings: ApiSettings;
}

/** Only what a simulated node takes over, since all are kept in memory. */
function summaryOf({ metadata: { name, labels }, spec, status }: KubeObject): KubeObject {
  const { capacity, allocatable, nodeInfo, declaredFeatures } = mapOf(status);
  const summary = {
    metadata: { name, labels },
    spec: { taints: at(spec, 'taints') },
    status: { capacity, allocatable, nodeInfo, declaredFeatures },
  };
  return structuredClone(summary) as KubeObject;
}

/** A failure to list Secrets could quote one. */
function reasonOf(error: RequestError | BadResponse, { kind }: Collection): string {
  if (hasStatus(error, 403)) return 'forbidden';
  return kind === 'Secret' && error instanceof RequestError ? `status ${error.status}` : error.message.slice(0, 300);
}

export class Reader {
  readonly notes = new Notes();
  /** They are not staged, because simulated ones replace them. */
  readonly nodes = new Map<string, KubeObject>();
  readonly #source: Source;
  readonly #staging: Staging;
  readonly #options: ReadOptions;
  readonly #progress = progressPrinter();
  #objects = 0;

  constructor(source: Source, staging: Staging, options: ReadOptions) {
    this.#source = source;
    this.#staging = staging;
    this.#options = options;
  }

  async readAll(): Promise<void> {
    const groups = await groupsOf(this.#source);
    for (const row of await builtInCollections(this.#source, groups, this.#options.settings, this.notes))
      await this.#read(row);
    if (this.#objects === 0) throw new UsageError('its credentials may not list any object');
    for (const { object } of this.#staging.entries(DEFINITIONS)) {
      const collection = customCollection(object);
      groups.delete(text(at(object, 'spec', 'group')));
      if (collection !== undefined) await this.#read(collection);
      else this.notes.add(`Not read: ${object.metadata.name} (no version is served)`);
    }
    for (const group of groups.keys())
      if (!isBuiltInGroup(group))
        this.notes.add(`Not copied: the API group ${group} (it is aggregated, or its CRDs were not copied)`);
  }

  async #read(collection: Collection): Promise<void> {
    const { namespaces } = this.#options;
    const isNamespace = nameOfResource(collection) === 'namespaces';
    if (namespaces === undefined || !(collection.namespaced || isNamespace))
      return this.#attempt(collection, '', () => this.#source.list(pathOf(collection)));
    for (const namespace of namespaces)
      await this.#attempt(collection, namespace, () =>
        isNamespace ? this.#namespace(namespace) : this.#source.list(pathOf(collection, namespace)),
      );
  }

  async *#namespace(name: string): AsyncGenerator<JsonObject, void> {
    yield await this.#source.get(`/api/v1/namespaces/${name}`).catch((error: unknown) => {
      throw hasStatus(error, 404) ? new UsageError(`it has no namespace ${name}`) : error;
    });
  }

  /** A list is staged whole or not at all. */
  async #attempt(collection: Collection, namespace: string, items: () => AsyncIterable<JsonObject>): Promise<void> {
    const [rollBack, before] = [this.#staging.checkpoint(), this.#objects];
    for (let attempt = 1; ; attempt++) {
      const notes = new Notes();
      try {
        for await (const item of items()) await this.#stage(item, collection, notes);
        return this.notes.addAll(notes);
      } catch (error) {
        if (!isLocalFailure(error)) throw error;
        rollBack();
        this.#objects = before;
        if (hasStatus(error, 410) && attempt < LIST_ATTEMPTS) continue;
        const scope = namespace === '' ? '' : ` in ${namespace}`;
        return this.notes.add(`Not read: ${nameOfResource(collection)}${scope} (${reasonOf(error, collection)})`);
      }
    }
  }

  async #stage(item: JsonObject, collection: Collection, notes: Notes): Promise<void> {
    const { settings, includeSecrets } = this.#options;
    this.#progress(`Reading ${nameOfResource(collection)}: ${this.#objects} objects so far`);
    this.#objects++;
    const entry = await entryFor(item, collection, { release: settings.kubernetesVersion, includeSecrets }, notes);
    if (entry === undefined) return;
    if (nameOfResource(collection) !== 'nodes') await this.#stageOffNodes(entry, notes);
    else if (this.nodes.size <= MAX_SIMULATED_NODES) this.nodes.set(entry.key, summaryOf(entry.object));
  }

  /** Done here and not by the server, so that the staged objects are exactly the owners that the copy will have. */
  async #stageOffNodes(entry: Entry, notes: Notes): Promise<void> {
    const [moved] = await Array.fromAsync(withoutRealNodes([entry], 0));
    if (moved !== undefined) this.#staging.add(moved);
    else if (entry.object.kind === 'Pod')
      notes.add('Not copied: DaemonSet pods, static pods and pods that are being deleted', labelOf(entry.object));
    else notes.add("Not copied: objects that describe the source's nodes", labelOf(entry.object));
  }
}
