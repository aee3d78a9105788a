/** Reads every collection of the source into the staging database. */

import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import { UsageError } from '../../local/usage.ts';
import { at, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { ResourceList } from '../../machinery/api/resource-lists.ts';
import { hasStatus, RequestError } from '../shared/client.ts';
import { progressPrinter } from '../snapshot/source.ts';
import { exclusiveDevices, SLICES } from './devices.ts';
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
import { addRequests, NODES } from './nodes.ts';
import { Notes } from './notes.ts';
import { entryFor } from './objects.ts';
import { type BadResponse, isLocalFailure, type Source } from './source.ts';
import type { Staging } from './staging.ts';

/** Of a list whose continue token keeps expiring. */
const LIST_ATTEMPTS = 3;
const DEFINITIONS = '/registry/apiextensions.k8s.io/customresourcedefinitions/';

export interface ReadOptions extends Pick<ImportFlags, 'namespaces' | 'includeSecrets'> {
  settings: ApiSettings;
}

/** A failure to list Secrets could quote one. */
function reasonOf(error: RequestError | BadResponse, { kind }: Pick<Collection, 'kind'>): string {
  if (hasStatus(error, 403)) return 'forbidden';
  return kind === 'Secret' && error instanceof RequestError ? `status ${error.status}` : error.message.slice(0, 300);
}

/** Reads a list, and starts again if its continue token expires. Returns why it could not be read. */
async function readWhole(read: () => Promise<void>, undo: () => void): Promise<RequestError | BadResponse | undefined> {
  for (let attempt = 1; ; attempt++) {
    try {
      await read();
      return undefined;
    } catch (error) {
      if (!isLocalFailure(error)) throw error;
      undo();
      if (!hasStatus(error, 410) || attempt === LIST_ATTEMPTS) return error;
    }
  }
}

export class Reader {
  readonly notes = new Notes();
  /** The kinds of which a list could not be read. */
  readonly unread = new Set<string>();
  /** By node: the requests of the pods in the namespaces that are left out. */
  readonly omitted = new Map<string, ResourceList>();
  /** The devices that the claims of those namespaces hold. */
  readonly omittedDevices = new Set<string>();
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
    const { namespaces } = this.#options;
    const [node] = this.#staging.objects(NODES);
    if (namespaces !== undefined && node !== undefined) await this.#readOmittedPods(new Set(namespaces));
    const [slice] = this.#staging.objects(SLICES);
    if (namespaces !== undefined && slice !== undefined) await this.#readOmittedClaims(new Set(namespaces));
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
    const stageAll = async (): Promise<void> => {
      const notes = new Notes();
      for await (const item of items()) await this.#stage(item, collection, notes);
      this.notes.addAll(notes);
    };
    const error = await readWhole(stageAll, () => {
      rollBack();
      this.#objects = before;
    });
    if (error === undefined) return;
    this.unread.add(collection.kind);
    const scope = namespace === '' ? '' : ` in ${namespace}`;
    this.notes.add(`Not read: ${nameOfResource(collection)}${scope} (${reasonOf(error, collection)})`);
  }

  async #stage(item: JsonObject, collection: Collection, notes: Notes): Promise<void> {
    const { settings, includeSecrets } = this.#options;
    this.#progress(`Reading ${nameOfResource(collection)}: ${this.#objects} objects so far`);
    this.#objects++;
    const entry = await entryFor(item, collection, { release: settings.kubernetesVersion, includeSecrets }, notes);
    if (entry !== undefined) this.#staging.add(entry);
  }

  async #readOmittedPods(namespaces: ReadonlySet<string>): Promise<void> {
    const addAll = async (): Promise<void> => {
      for await (const item of this.#source.list('/api/v1/pods'))
        if (!namespaces.has(text(at(item, 'metadata', 'namespace')))) addRequests(this.omitted, item as KubeObject);
    };
    const error = await readWhole(addAll, () => this.omitted.clear());
    if (error === undefined) return;
    const reason = reasonOf(error, { kind: 'Pod' });
    this.notes.add(`Not read: the pods of other namespaces (${reason}), so nodes have more room than in the source`);
  }

  async #readOmittedClaims(namespaces: ReadonlySet<string>): Promise<void> {
    const addAll = async (): Promise<void> => {
      for await (const item of this.#source.list('/apis/resource.k8s.io/v1/resourceclaims'))
        if (!namespaces.has(text(at(item, 'metadata', 'namespace'))))
          for (const device of exclusiveDevices(item)) this.omittedDevices.add(device);
    };
    const error = await readWhole(addAll, () => this.omittedDevices.clear());
    if (error === undefined) return;
    const reason = reasonOf(error, { kind: 'ResourceClaim' });
    this.notes.add(
      `Not read: the ResourceClaims of other namespaces (${reason}), so their devices are free in the copy`,
    );
  }
}
