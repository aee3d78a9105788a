import { servedApis } from '../../apiserver/config/served-apis.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { compareVersions } from '../../machinery/api/version.ts';
import type { RunConnection } from './run.ts';

/** Where a record belongs in the API. */
export interface Location {
  resource: Resource;
  namespace: string;
  name: string;
}

/** All resources by storage prefix and by kind: a snapshot of what is served. */
export class Resources {
  readonly #byPrefix = new Map<string, Resource>();
  readonly #byKind = new Map<string, Resource>();

  /** Rows in order of preference: of several versions with one prefix, the first is used. */
  constructor(rows: Iterable<Resource>) {
    for (const row of rows) {
      const prefix = row.storage?.prefix;
      if (prefix === undefined) continue;
      if (!this.#byPrefix.has(prefix)) this.#byPrefix.set(prefix, row);
      this.#byKind.set(`${row.groupVersion} ${row.kind}`, row);
    }
  }

  static async load(connection: RunConnection): Promise<Resources> {
    const builtin = [...servedApis(connection.config).values()].flatMap((rows) => [...rows.values()]);
    const custom = (await connection.customResources()).toSorted((a, b) => compareVersions(a.version, b.version));
    return new Resources([...builtin, ...custom]);
  }

  /** One row for each storage prefix. */
  all(): Resource[] {
    return [...this.#byPrefix.values()];
  }

  /** The row of a kind in one version, as owner references name it. */
  ofKind(apiVersion: string, kind: string): Resource | undefined {
    return this.#byKind.get(`${apiVersion} ${kind}`);
  }

  /** Reads a storage key; undefined below no known prefix. */
  ofKey(key: string): Location | undefined {
    const parts = key.split('/');
    const name = parts.pop()!;
    const global = this.#byPrefix.get(parts.join('/'));
    if (global?.namespaced === false) return { resource: global, namespace: '', name };
    const namespace = parts.pop()!;
    const resource = this.#byPrefix.get(parts.join('/'));
    return resource?.namespaced ? { resource, namespace, name } : undefined;
  }
}
