/** Recognizes the responses with which Cloudflare turns a request away before the Worker runs. */
import type { IncomingHttpHeaders } from 'node:http';

const ACCESS =
  "Cloudflare Access asks for a sign-in, which Kubernetes clients cannot give: in Cloudflare's dashboard, open the Worker's Access tab and make it public with a bypass policy, and remove any Access application for this host name";
const CHALLENGE =
  "Cloudflare responded with a challenge, which only a browser can solve: switch off Bot Fight Mode and Under Attack Mode in the zone's Security settings, and exempt this host from WAF rules";
const SPENDING_LIMIT =
  "Cloudflare does not run the Worker (error 1103), most likely because the account has reached its spending limit for Workers: raise it under Billing > Spend Management in Cloudflare's dashboard";

/** By the code on Cloudflare's error page. */
const REMEDIES: Readonly<Record<string, string>> = {
  1010: "Cloudflare's Browser Integrity Check rejected this client (error 1010): switch it off in the zone's Security settings, or for this host with a configuration rule",
  1020: "a firewall rule of the zone rejected the request (error 1020): exempt this host under Security > WAF in Cloudflare's dashboard",
  1027: 'the account has used up the requests of the Free plan (error 1027): Gunwale needs the Workers Paid plan',
  1103: SPENDING_LIMIT,
};

/** As plain text, as JSON, or in the heading of a page. */
const ERROR_CODE = /error(?:[ _]?code)?["':\s]{1,4}(1\d{3})\b/i;
const TAG = /<[^<>]*>/g;
const MAX_PAGE_LENGTH = 64 << 10;

function isAccess(headers: IncomingHttpHeaders, page: string): boolean {
  const target = URL.parse(headers.location ?? '', 'https://host.invalid');
  return (
    target?.hostname.endsWith('.cloudflareaccess.com') ||
    target?.pathname.startsWith('/cdn-cgi/access/') ||
    'cf-access-domain' in headers ||
    /^cloudflare-access/i.test(headers['www-authenticate'] ?? '') ||
    /<title>[^<]{0,40}Cloudflare Access/.test(page)
  );
}

/** The cause and its remedy, for a response that is neither a success nor the cluster's. Undefined if it is not known. */
export function edgeRejection(headers: IncomingHttpHeaders, body: string): string | undefined {
  const page = body.slice(0, MAX_PAGE_LENGTH);
  if (isAccess(headers, page)) return ACCESS;
  if ('cf-mitigated' in headers) return CHALLENGE;
  const code = ERROR_CODE.exec(page.replace(TAG, ' ').replace(/\s+/g, ' '))?.[1];
  return code === undefined ? undefined : REMEDIES[code];
}
