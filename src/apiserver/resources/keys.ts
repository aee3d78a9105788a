import type { Resource } from '../../machinery/api/resource.ts';
import { pathSegment } from '../../machinery/meta/names.ts';
import { badRequest, notFound } from '../../machinery/status/status.ts';
import type { Requirement, Selector } from '../../protocol/storage/keyspace.ts';

/** Key prefix of a resource's records, without a trailing slash. Resources that store nothing have none. */
function root(resource: Resource): string {
  const prefix = resource.storage?.prefix;
  if (prefix === undefined) throw new TypeError(`${resource.resource} is not stored`);
  return prefix;
}

/** Throws 400 for a name that is no part of a path, and for none. */
export function requireName(name: string): void {
  if (name === '') throw badRequest('Name parameter required.');
  const faults = pathSegment(name, false);
  if (faults.length > 0) throw badRequest(`Name parameter invalid: ${JSON.stringify(name)}: ${faults.join(';')}`);
}

/**
 * The storage key of one object. Fails closed, whatever validation let through: throws 400 for a name that is no part of
 * a path, and 404 for what else could reach another key.
 */
export function keyOf(resource: Resource, namespace: string, name: string): string {
  requireName(name);
  for (const part of resource.namespaced ? [namespace, name] : [name]) {
    if (part === '' || part === '.' || part === '..' || part.includes('/') || part.includes('\u0000')) {
      throw notFound({ group: resource.group, name: resource.resource }, name);
    }
  }
  return resource.namespaced ? `${root(resource)}/${namespace}/${name}` : `${root(resource)}/${name}`;
}

/** The name that a field selector pins down with `metadata.name=…`, if it does. */
export function singleName(fields: readonly Requirement[]): string | undefined {
  return pinned(fields, 'metadata.name');
}

function pinned(fields: readonly Requirement[], key: string): string | undefined {
  const found = fields.find((f) => f.op === 'in' && f.key === key && f.values.length === 1);
  return found?.op === 'in' && found.values[0] !== '' ? found.values[0] : undefined;
}

/**
 * Prefix that a list or watch scans: the whole resource, one namespace (from the path, or pinned by a field selector),
 * or, when `name` is known too, the one key.
 */
export function collectionPrefix(
  resource: Resource,
  namespace: string,
  fields: readonly Requirement[],
  name?: string,
): string {
  const scope = resource.namespaced ? namespace || pinned(fields, 'metadata.namespace') : undefined;
  const safe = (part: string) => !part.includes('/') && !part.includes('\u0000');
  if (
    name !== undefined &&
    name !== '' &&
    safe(name) &&
    (!resource.namespaced || (scope !== undefined && safe(scope)))
  ) {
    return keyOf(resource, scope ?? '', name);
  }
  if (scope === undefined) return `${root(resource)}/`;
  // nothing is in a namespace that no key can name, nor in one without a name
  return `${root(resource)}/${safe(scope) ? scope : ''}/`;
}

/** The selector to hand to the keyspace with a prefix, if anything is selected beyond what a whole key says already. */
export function selectorOf(
  options: { labels: Requirement[]; fields: Requirement[] },
  prefix: string,
): Selector | undefined {
  const name = prefix.slice(prefix.lastIndexOf('/') + 1);
  const fields = options.fields.filter((field) => name === '' || pinned([field], 'metadata.name') !== name);
  if (options.labels.length === 0 && fields.length === 0) return undefined;
  return { labels: options.labels, fields };
}

/** Key prefix of the node ports that are taken, a record each. */
export const NODE_PORT_PREFIX = '/registry/ranges/nodeports/';
/** Where it is stored that a node port is taken. */
export const portKey = (port: number): string => `${NODE_PORT_PREFIX}${port}`;
