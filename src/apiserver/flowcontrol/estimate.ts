import { LRUCache } from 'lru-cache';
import type { RequestInfo, UserInfo } from '../../machinery/api/identity.ts';

/** Bytes read for one seat, and the most seats that a request is taken to need (upstream's numbers). */
const BYTES_PER_SEAT = 100_000;
const WIDEST = 100;
/** Collections whose extent is remembered. */
const REMEMBERED = 1_000;

/** A request as far as its cost is told by it. */
export interface Asked {
  user: UserInfo;
  info: RequestInfo;
  query: URLSearchParams;
}

/** What a collection, or a page of it, holds. */
export interface Extent {
  objects: number;
  bytes: number;
}

/** How many seats requests need: what reads a collection needs them by its size, anything else takes one. */
export class Estimates {
  readonly #extents = new LRUCache<string, Extent>({ max: REMEMBERED });

  /** Seats of a request whose level allows so many at most. */
  seats({ info, query }: Asked, widest: number): number {
    if (!readsCollection(info, query)) return 1;
    const extent = this.#extents.get(collectionOf(info));
    if (extent === undefined) return 1;
    const limit = Number(query.get('limit'));
    const isPage = limit > 0 && limit < extent.objects;
    const bytes = isPage ? (extent.bytes * limit) / extent.objects : extent.bytes;
    return Math.max(1, Math.min(WIDEST, widest, Math.ceil(bytes / BYTES_PER_SEAT)));
  }

  /** Remembers what a list found; `more` objects followed the page that it read. */
  listed(info: RequestInfo, page: Extent, more: number): void {
    const key = collectionOf(info);
    const objects = page.objects + more;
    this.#extents.set(key, { objects, bytes: more === 0 ? page.bytes : (page.bytes / page.objects) * objects });
  }
}

/** Whether a request lists, or is a watch that begins with what is there. */
function readsCollection({ isResourceRequest, name, verb }: RequestInfo, query: URLSearchParams): boolean {
  if (!isResourceRequest || name !== '') return false;
  if (verb !== 'watch') return verb === 'list';
  const version = query.get('resourceVersion') ?? '';
  return version === '' || version === '0' || query.get('sendInitialEvents') === 'true';
}

const collectionOf = ({ group, resource, namespace }: RequestInfo) => `${group}/${resource}/${namespace}`;
