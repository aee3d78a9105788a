/** Reads routing tables for those who explain them: the API's warnings, the status, the report and links. */
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Keyspace, StoredRecord } from '../../../protocol/storage/keyspace.ts';
import type { Config } from '../../config/index.ts';
import { servedDomain, whyNotServed } from '../../config/ingress-names.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { findNeighbors } from '../neighbors.ts';
import { decoded, type Keys, type ReaderOptions, RecordReader, TooLarge } from '../route-records.ts';
import { type Compiled, readTable } from '../table.ts';
import { type Parents, readParents } from './attached.ts';
import { type GatewayKinds, type GatewayResource, prefixOf } from './kinds.ts';

/** A generated name, and what a link to it must say. */
export interface Name {
  /** Of the rule, or empty. */
  host: string;
  label: string;
  /** Ends in a slash. */
  url: string;
  /** Where a visitor should begin. Escaped. */
  path: string;
  /** The namespace whose table has the name. */
  home: string;
  owner: string;
  isShared: boolean;
}

export const isProblem = (value: object): value is Problem => 'reason' in value && 'message' in value;

/** Each part is read when it is first needed. */
interface Reads {
  namespace: string;
  /** Of the parents, which count against the limits of the table. */
  reader: RecordReader;
  parents: Promise<Parents | Problem>;
  neighbors?: Promise<Keys | undefined>;
  table?: Promise<Compiled | Problem>;
}

export class ReviewSource {
  readonly config: Config;
  readonly kinds: GatewayKinds;
  readonly #keyspace: Pick<Keyspace, 'list'>;
  readonly #options: ReaderOptions;
  #latest: Reads | undefined;

  constructor(keyspace: Pick<Keyspace, 'list'>, config: Config, kinds: GatewayKinds, options: ReaderOptions = {}) {
    [this.#keyspace, this.config, this.kinds, this.#options] = [keyspace, config, kinds, options];
  }

  /** Each read has the limits of one table. Beyond them it gives the problem. */
  async read<T>(
    work: (reader: RecordReader) => Promise<T>,
    reader: RecordReader = this.#reader(),
  ): Promise<T | Problem> {
    try {
      return await work(reader);
    } catch (error) {
      if (!(error instanceof TooLarge)) throw error;
      return { reason: 'TooManyRules', message: error.clause };
    } finally {
      reader.release();
    }
  }

  parents(namespace: string): Promise<Parents | Problem> {
    return this.#readsOf(namespace).parents;
  }

  /** Those of the written object. Undefined if any object of the table may be one. */
  neighbors(namespace: string): Promise<Keys | undefined> {
    const reads = this.#readsOf(namespace);
    reads.neighbors ??= this.#findNeighbors(reads);
    return reads.neighbors;
  }

  /** For a write, it may have only the written object and its neighbors. */
  table(namespace: string): Promise<Compiled | Problem> {
    const reads = this.#readsOf(namespace);
    reads.table ??= Promise.all([reads.parents, this.neighbors(namespace)]).then(([parents, only]) => {
      if (isProblem(parents)) return parents;
      const reader = this.#reader(only).continuing(reads.reader);
      return this.read(() => readTable(reader, this.config, this.kinds, namespace, parents), reader);
    });
    return reads.table;
  }

  #reader(only?: Keys): RecordReader {
    return new RecordReader(this.#keyspace, { ...this.#options, only });
  }

  /** Only the latest namespace is kept. */
  #readsOf(namespace: string): Reads {
    if (this.#latest?.namespace === namespace) return this.#latest;
    const reader = this.#reader();
    this.#latest = { namespace, reader, parents: this.read(() => readParents(reader, this.kinds, namespace), reader) };
    return this.#latest;
  }

  async #findNeighbors(reads: Reads): Promise<Keys | undefined> {
    const [{ written }, parents, { kinds, config }] = [this.#options, await reads.parents, this];
    if (written === undefined || isProblem(parents)) return undefined;
    const search = { uid: config.tenant.uid, kinds, home: reads.namespace, parents, written };
    const found = await this.read((reader) => findNeighbors({ ...search, reader }));
    return found instanceof Map ? found : undefined;
  }

  /** As many as the limits allow. With more, the namespace's table is refused, which these then say. */
  async objects(resource: GatewayResource, namespace: string): Promise<KubeObject[]> {
    const [row, records, objects] = [this.kinds.rows.get(resource), [] as StoredRecord[], [] as KubeObject[]];
    if (row === undefined) return [];
    await this.read((reader) => reader.list({ prefix: prefixOf(row, namespace) }, records));
    const decodeAll = (): void => {
      for (const record of records) objects.push({ ...decoded(record), apiVersion: row.groupVersion });
    };
    await this.read(async (reader) => reader.compute(decodeAll));
    return objects;
  }

  /** Empty if the cluster has no ingress domain. */
  named(name: Omit<Name, 'url'>): Name[] {
    const domain = servedDomain(this.config);
    return domain === undefined ? [] : [{ ...name, url: new URL(`https://${name.label}.${domain}/`).href }];
  }

  get noAddress(): Problem[] {
    const cause = whyNotServed(this.config);
    return cause === undefined ? [] : [{ reason: 'NoAddress', message: `it has no URL, because ${cause}` }];
  }
}
