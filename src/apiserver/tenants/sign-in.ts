/** Signing in to the console, as the Worker, the CLI and the console see it. Paths are relative to a cluster. */

import { CLIENT_CHECKSUM_PATH, CLIENT_PATH } from '../../util/client-download.ts';

export const CONSOLE_PATH = '/console/';
/** The static files, which are served before any cluster is looked up. */
export const ASSET_PATHS: readonly string[] = [CONSOLE_PATH, CLIENT_PATH, CLIENT_CHECKSUM_PATH];
export const LINKS_PATH = '/gunwale/console/links';
export const SESSION_PATH = '/gunwale/console/session';
/** Gives {@link OwnNamespaces}. */
export const NAMESPACES_PATH = '/gunwale/console/namespaces';

export interface OwnNamespaces {
  /** Those in which a RoleBinding gives the caller a role. */
  namespaces: string[];
}

/** Of a link and of a session. */
export const MAX_SIGN_IN_SECONDS: number = 24 * 3600;

export const isSignInPath = (path: string): boolean => path === LINKS_PATH || path === SESSION_PATH;

export interface LinkRequest {
  /** Lifetime of the session, from when the link is opened. */
  expirationSeconds?: number;
  /** How long the link waits to be opened. */
  linkSeconds?: number;
}

export interface SignInLink {
  id: string;
  cluster: string;
  user: string;
  /** A bearer token for one POST to {@link SESSION_PATH}, and for nothing else. */
  code: string;
  expiresAt: string;
}

/** The code is in the fragment, which no server, log or link preview gets to see. `page`: a route of the console. */
export function signInUrl(origin: string, { cluster, code }: SignInLink, page?: string): string {
  return `${origin}${CONSOLE_PATH}#/sign-in?${new URLSearchParams({ cluster, code, ...(page && { page }) })}`;
}
