/** Reads routing tables for those who explain them: the API's warnings, the status, the report and links. */
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Keyspace, StoredRecord } from '../../../protocol/storage/keyspace.ts';
import type { Config } from '../../config/index.ts';
import { servedDomain, whyNotServed } from '../../config/ingress-names.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { decoded, type ReaderOptions, RecordReader, TooLarge } from '../route-records.ts';
import { type Compiled, readTable } from '../table.ts';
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

export class ReviewSource {
  readonly config: Config;
  readonly kinds: GatewayKinds;
  readonly #keyspace: Pick<Keyspace, 'list'>;
  readonly #options: ReaderOptions;
  #latest: { namespace: string; table: Promise<Compiled | Problem> } | undefined;

  constructor(keyspace: Pick<Keyspace, 'list'>, config: Config, kinds: GatewayKinds, options: ReaderOptions = {}) {
    [this.#keyspace, this.config, this.kinds, this.#options] = [keyspace, config, kinds, options];
  }

  /** Each read has the limits of one table. Beyond them it gives the problem. */
  async read<T>(work: (reader: RecordReader) => Promise<T>): Promise<T | Problem> {
    const reader = new RecordReader(this.#keyspace, this.#options);
    try {
      return await work(reader);
    } catch (error) {
      if (!(error instanceof TooLarge)) throw error;
      return { reason: 'TooManyRules', message: error.clause };
    } finally {
      reader.release();
    }
  }

  /** Only the latest is kept. */
  table(namespace: string): Promise<Compiled | Problem> {
    if (this.#latest?.namespace !== namespace)
      this.#latest = { namespace, table: this.read((reader) => readTable(reader, this.config, this.kinds, namespace)) };
    return this.#latest.table;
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
