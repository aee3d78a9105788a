/** The default roles and bindings are most of a small cluster's policy, so the tenants of an isolate share one copy. */
import type { KubeObject } from '../../machinery/api/object.ts';
import type { RbacEntry } from './rbac-index.ts';

/** Several times what the defaults take. */
const MAX_CHARACTERS = 256 << 10;

/** Immutable entries, keyed by their whole content: a tenant gets only what it stored itself. */
const pool = new Map<string, RbacEntry>();
let characters = 0;

/** The shared equal of an object's entry; undefined if the object is not a default or the pool is full. */
export function sharedRbacEntry({ metadata }: KubeObject, entry: RbacEntry): RbacEntry | undefined {
  if (metadata?.labels?.['kubernetes.io/bootstrapping'] !== 'rbac-defaults') return undefined;
  const content = JSON.stringify(entry);
  if (!pool.has(content) && characters + content.length <= MAX_CHARACTERS) {
    characters += content.length;
    pool.set(content, entry);
  }
  return pool.get(content);
}
