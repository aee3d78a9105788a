/** The responses with which Cloudflare turns a request away, as rules of a mock zone. */
import type { Rule } from './zone.ts';

export const accessRedirect: Rule = (_, response) =>
  response
    .writeHead(302, { location: 'https://team.cloudflareaccess.com/cdn-cgi/access/login/host?kid=1' })
    .end('<html><head><title>302 Found</title></head></html>');

export const challenge: Rule = (_, response) =>
  response.writeHead(403, { 'cf-mitigated': 'challenge' }).end('<html><title>Just a moment...</title></html>');

export const errorCode =
  (code: number, status = 403): Rule =>
  (_, response) =>
    response.writeHead(status, { 'content-type': 'text/plain' }).end(`error code: ${code}`);

export const browserCheck: Rule = (incoming, response) =>
  incoming.headers['user-agent']?.startsWith('Python-urllib') && errorCode(1010)(incoming, response);
