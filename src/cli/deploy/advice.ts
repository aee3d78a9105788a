/** What to do about an error of wrangler or of Cloudflare's API. */
import { namedProfile } from './folder-login.ts';

/** Error codes of Cloudflare's API. */
const FREE_PLAN = 100328;
const NO_SUBDOMAIN = 10063;
/** It sends the last for a missing permission too. */
const BAD_CREDENTIALS = [6003, 6111, 9103, 9106, 9109, 10000];
const DENIED = /Authentication error|\[code: 10000\]|does not have permission/i;
/** wrangler asks who is signed in after a request was denied. If that fails too, it reports only the second failure. */
const WHOAMI_PATH = /API \(\/(?:user|memberships)\b/;
const ADDRESS_PATH = /\/(?:routes|domains|zones)\b|Workers Routes|trigger/i;

/** https://developers.cloudflare.com/workers/authorization/workers/ */
export const PERMISSIONS = {
  upload: 'the Workers role Admin to create a Worker, and Editor to update one',
  addresses: 'Zone > Workers Routes > Write on the zone of each domain and route',
  deletion: 'the Workers role Admin to delete a Worker',
} as const;

export const REGISTER_SUBDOMAIN = 'register one under Workers & Pages in the Cloudflare dashboard';

export function permissionAdvice(permission: string): string {
  const profile = namedProfile();
  const login =
    profile === undefined
      ? 'run `gunwale login`'
      : `sign the wrangler profile ${profile} in with \`wrangler auth create ${profile}\`, choose another with CLOUDFLARE_AUTH_PROFILE`;
  return `Cloudflare rejected your credentials: ${login}, or set CLOUDFLARE_API_TOKEN to a token of this account. It needs ${permission}.`;
}

function loginAdvice(): string {
  const profile = namedProfile();
  const command =
    profile === undefined
      ? '`gunwale login` (in a checkout, `npx wrangler login`)'
      : `\`wrangler auth create ${profile}\` for this folder's profile,`;
  return `You are not logged in to Cloudflare: run ${command} or set CLOUDFLARE_API_TOKEN, then try again.`;
}

/** Undefined if nothing is known about the error. */
export function advice(code: number | undefined, message: string): string | undefined {
  if (code === FREE_PLAN)
    return 'Gunwale needs the Workers Paid plan and this account is on the Free plan: upgrade it under Workers plans in the Cloudflare dashboard, then try again.';
  if (code === NO_SUBDOMAIN || message.includes(`[code: ${NO_SUBDOMAIN}]`))
    return `Cloudflare needs this account to have a workers.dev subdomain, even for a Worker on your own domain: ${REGISTER_SUBDOMAIN}, then try again.`;
  if (/Not logged in|necessary to set a CLOUDFLARE_API_TOKEN/.test(message)) return loginAdvice();
  if (BAD_CREDENTIALS.includes(code ?? 0) || DENIED.test(message) || WHOAMI_PATH.test(message))
    return permissionAdvice(ADDRESS_PATH.test(message) ? PERMISSIONS.addresses : PERMISSIONS.upload);
  return undefined;
}
