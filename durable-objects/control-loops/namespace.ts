import { isObject, type KubeObject } from '../../src/api/object.ts';
import type { Resource } from '../../src/api/resource.ts';
import { decodeStored } from '../../src/codec/stored.ts';
import { isEmpty, visitPage } from '../../src/keyspace/single-page.ts';
import type { StoredRecord } from '../../src/protocol/keyspace.ts';
import { collectionPrefix } from '../../src/resources/keys.ts';
import { ApiClient, ApiError, isConflict, type LoopConnection, pathOf, unlessMissing } from './connection.ts';
import { Resources } from './locate.ts';
import { discoverAggregated, emptyAggregated } from './namespace-aggregated.ts';
import { type ContentReport, countRemaining, nextConditions } from './namespace-conditions.ts';
import type { Outcome } from './outcome.ts';
import { type Pause, pageByPage } from './task.ts';

const FINALIZER = 'kubernetes';
/** Collections probed at a time. */
const PARALLEL = 16;

const path = (name: string, subresource = '') =>
  `/api/v1/namespaces/${name}${subresource === '' ? '' : `/${subresource}`}`;

const isPods = (row: Resource) => row.group === '' && row.resource === 'pods';
const isTerminating = (namespace: KubeObject) => namespace.metadata.deletionTimestamp !== undefined;
const prefixOf = (row: Resource, { metadata }: KubeObject): string => collectionPrefix(row, metadata.name ?? '', []);

function finalizersOf(namespace: KubeObject): string[] {
  const finalizers = isObject(namespace.spec) ? namespace.spec.finalizers : undefined;
  return Array.isArray(finalizers) ? finalizers.filter((f): f is string => typeof f === 'string') : [];
}

/**
 * Namespace termination: deletes everything in a namespace that is being deleted, pods first, tells in its conditions
 * what is left, and takes the finalizer `kubernetes` off when nothing is.
 */
export class NamespaceTermination {
  readonly #connection: LoopConnection;
  readonly #api: ApiClient;
  readonly #pause: Pause;

  constructor(connection: LoopConnection, pause: Pause) {
    this.#pause = pause;
    this.#connection = connection;
    this.#api = new ApiClient(connection);
  }

  /** Handles one namespace; `later` while content remains. */
  async handle(name: string): Promise<Outcome> {
    const namespace = await unlessMissing(this.#api.get(path(name)));
    if (namespace === undefined || !isTerminating(namespace)) return 'done';
    if (!finalizersOf(namespace).includes(FINALIZER)) return 'done';
    const report = await this.#empty(namespace);
    await this.#updateConditions(namespace, report);
    if (report.faults.length + report.undiscovered.length > 0) this.#connection.run!.failed = true;
    if (report.remaining.size > 0 || this.#connection.run!.failed) return 'later';
    return this.#finalize(namespace);
  }

  async #empty(namespace: KubeObject): Promise<ContentReport> {
    const report: ContentReport = { remaining: new Map(), finalizers: new Map(), faults: [], undiscovered: [] };
    const aggregated = await discoverAggregated(this.#api, await this.#connection.aggregated(), report);
    const resources = await Resources.load(this.#connection);
    const rows = resources.all().filter((row) => row.namespaced && row.verbs.has('deletecollection'));
    const pods = rows.filter(isPods);
    await this.#emptyAll(pods, namespace, report);
    if (report.remaining.size > 0) return report;
    await this.#emptyAll(
      rows.filter((row) => !isPods(row)),
      namespace,
      report,
    );
    for (const resource of aggregated)
      if (await this.#current(namespace))
        await emptyAggregated(this.#api, this.#pause, resource, namespace.metadata.name!, report);
    return report;
  }

  async #emptyAll(rows: readonly Resource[], namespace: KubeObject, report: ContentReport): Promise<void> {
    const { keyspace } = this.#connection;
    for (let at = 0; at < rows.length; at += PARALLEL) {
      const some = rows.slice(at, at + PARALLEL);
      const empty = await Promise.all(some.map((row) => isEmpty(keyspace, { prefix: prefixOf(row, namespace) })));
      for (const row of some.filter((_, i) => !empty[i])) {
        await this.#deleteContent(row, namespace, report);
        await this.#countRemaining(row, namespace, report);
      }
    }
  }

  async #deleteContent(row: Resource, namespace: KubeObject, report: ContentReport): Promise<void> {
    const collection = pathOf(row, namespace.metadata.name ?? '');
    const deletePage = async (after: string): Promise<string | undefined> =>
      (await this.#current(namespace)) && this.#api.deletePage(collection, { propagationPolicy: 'Background' }, after);
    try {
      await unlessMissing(pageByPage(this.#pause, deletePage));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (!isConflict(error)) report.faults.push(error.message);
    }
  }

  #countRemaining(row: Resource, namespace: KubeObject, report: ContentReport): Promise<void> {
    const count = (records: readonly StoredRecord[]): void => {
      for (const record of records) countRemaining(report, row, decodeStored(record).metadata.finalizers ?? []);
    };
    const prefix = prefixOf(row, namespace);
    return pageByPage(this.#pause, (after) => visitPage(this.#connection.keyspace, { prefix, after }, count));
  }

  /** Undefined once the namespace is gone. During a long deletion someone may finalize it and reuse its name. */
  async #current({ metadata }: KubeObject): Promise<KubeObject | undefined> {
    const current = await unlessMissing(this.#api.get(path(metadata.name ?? '')));
    return current?.metadata.uid === metadata.uid ? current : undefined;
  }

  async #updateConditions(namespace: KubeObject, report: ContentReport): Promise<void> {
    const status = isObject(namespace.status) ? namespace.status : {};
    const conditions = nextConditions(status.conditions, report, this.#connection.now());
    if (conditions === undefined) return;
    const changed = { ...namespace, status: { ...status, phase: 'Terminating', conditions } };
    await unlessMissing(this.#api.update(path(namespace.metadata.name ?? '', 'status'), changed)).catch(
      (error: unknown) => {
        if (!isConflict(error)) throw error;
      },
    );
  }

  async #finalize(emptied: KubeObject): Promise<Outcome> {
    const namespace = await this.#current(emptied);
    if (namespace === undefined) return 'done';
    const { name = '' } = namespace.metadata;
    const spec = isObject(namespace.spec) ? namespace.spec : {};
    const finalizers = finalizersOf(namespace).filter((f) => f !== FINALIZER);
    try {
      await unlessMissing(this.#api.update(path(name, 'finalize'), { ...namespace, spec: { ...spec, finalizers } }));
      return 'done';
    } catch (error) {
      if (isConflict(error)) return 'later';
      throw error;
    }
  }
}
