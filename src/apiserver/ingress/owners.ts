/** The owner of a route, name or link: the bare name of an Ingress, or else `KIND/NAME`. */
import type { ServedKind } from '../../machinery/meta/ingress.ts';

/** No Ingress has a slash in its name, so no other owner has the same links or limits. */
export const ownerOf = (kind: 'HTTPRoute' | 'Gateway', name: string): string => `${kind.toLowerCase()}/${name}`;

export function kindOfOwner(owner: string): ServedKind {
  if (!owner.includes('/')) return 'Ingress';
  return owner.startsWith('gateway/') ? 'Gateway' : 'HTTPRoute';
}

/** As messages name it, after "the". */
export const titleOf = (owner: string): string => `${kindOfOwner(owner)} "${owner.slice(owner.indexOf('/') + 1)}"`;
