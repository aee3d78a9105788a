/** Keeps a visitor's requests on one pod. It stores nothing, so every isolate makes the same choice. */
import { crc32 } from 'node:zlib';
import { spend } from '../../util/work-meter.ts';
import { cookieValues } from './cookies.ts';
import type { Route } from './plan.ts';
import { type Endpoint, portFor, type Services } from './services.ts';
import type { PodRequest } from './target.ts';
import { expand } from './variables.ts';

/** Services behind one host may share a cookie, so it lists several pods, the latest first. */
const MAX_PODS_IN_COOKIE = 8;
/** To rank an endpoint and sort it among the others. */
const RANK_STEPS = 50;

export interface Affinity {
  /** The endpoint with the highest rank is tried first. */
  rank(endpoint: Endpoint): number;
  /** The `Set-Cookie` for a response of this endpoint, if it needs one. */
  cookieFor?(endpoint: Endpoint): string | undefined;
}

const idOf = ({ pod }: Endpoint): string => crc32(pod).toString(36);

/** A CRC is linear, so it would rank two pods alike for most keys. */
function mixed(value: number): number {
  const spread = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  return Math.imul(spread ^ (spread >>> 13), 0xc2b2ae35) >>> 0;
}

const podsInCookie = (name: string, { headers }: PodRequest): string[] =>
  cookieValues(headers.cookie, name)
    .flatMap((value) => value.split('.'))
    .filter((id) => /^[a-z0-9]{1,7}$/.test(id))
    .slice(0, MAX_PODS_IN_COOKIE);

/** Whether the route's affinity cookie names one of the endpoints. */
export function hasSessionAt({ options }: Route, endpoints: readonly Endpoint[], request: PodRequest): boolean {
  if (options.affinityCookie === undefined) return false;
  spend(RANK_STEPS * endpoints.length);
  const ids = podsInCookie(options.affinityCookie.name, request);
  return endpoints.some((endpoint) => ids.includes(idOf(endpoint)));
}

function byCookie({ name, attributes }: { name: string; attributes: string }, request: PodRequest): Affinity {
  const ids = podsInCookie(name, request);
  return {
    rank(endpoint) {
      const position = ids.indexOf(idOf(endpoint));
      return position < 0 ? Math.random() : 1 + MAX_PODS_IN_COOKIE - position;
    },
    cookieFor(endpoint) {
      const id = idOf(endpoint);
      if (ids.includes(id)) return undefined;
      return `${name}=${[id, ...ids].slice(0, MAX_PODS_IN_COOKIE).join('.')}; ${attributes}`;
    },
  };
}

function byHash(template: string, request: PodRequest): Affinity {
  // Rendezvous hashing: a change of the endpoints moves only the keys of those that came or went.
  const key = crc32(expand('upstream-hash-by', template, request));
  return { rank: ({ pod }) => mixed(crc32(pod, key)) };
}

export function affinityOf({ options, backend }: Route, services: Services, request: PodRequest): Affinity | undefined {
  const template = options.hashBy ?? (services.get(backend.service)?.hasClientAffinity ? '$remote_addr' : undefined);
  if (options.affinityCookie === undefined && template === undefined) return undefined;
  const port = portFor(services, backend);
  if ('endpoints' in port) spend(RANK_STEPS * port.endpoints.length);
  return options.affinityCookie ? byCookie(options.affinityCookie, request) : byHash(template!, request);
}
