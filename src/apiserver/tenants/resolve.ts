import type { TenantUid } from '../../machinery/api/identity.ts';
import { noSuchResource } from '../../machinery/status/status.ts';
import type { Config } from '../config/index.ts';
import { writtenPath } from '../request/url.ts';

/**
 * The server's tenant, and the path without `/clusters/NAME`. Throws 404 if the path names another tenant.
 */
export function tenantOf(pathname: string, { tenant }: Config): { tenant: TenantUid; path: string } {
  const uid = tenant.uid as TenantUid;
  const match = /^\/clusters\/([^/]*)(\/.*)?$/.exec(pathname);
  if (match === null) return { tenant: uid, path: pathname };
  if (match[1] !== tenant.name) throw noSuchResource();
  return { tenant: uid, path: match[2] ?? '/' };
}

/** `/clusters/NAME` if a request was sent below it, else empty. */
export const pathPrefixOf = (pathname: string): string => /^\/clusters\/[^/]*/.exec(pathname)?.[0] ?? '';

/** The name of the cluster that a URL addresses, by `NAME.HOST` or else by path; undefined if it names none. */
export function clusterNameOf(url: string, baseHost: string): string | undefined {
  const [, label, parent] = /^\w+:\/\/([^./:]+)\.([^/:?]+?)\.?(?:[/:?]|$)/.exec(url) ?? [];
  if (parent?.toLowerCase() === baseHost) return label!.toLowerCase();
  return /^\/clusters\/([^/]*)/.exec(writtenPath(url))?.[1];
}
