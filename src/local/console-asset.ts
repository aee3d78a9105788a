/** Serves the console as Cloudflare serves the static assets of wrangler.toml. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { allowsGzip } from '../apiserver/request/compression.ts';
import { CONSOLE_PATH } from '../apiserver/tenants/sign-in.ts';
import { buildFolder } from './project.ts';

export interface Asset {
  headers: Record<string, string>;
  body: Buffer;
}

let cached: { headers: Asset['headers']; plain: Buffer; compressed: Buffer } | undefined;

function load(): NonNullable<typeof cached> {
  const plain = readFileSync(join(buildFolder, 'assets', CONSOLE_PATH, 'index.html'));
  const rules = readFileSync(join(buildFolder, 'assets/_headers'), 'utf8').matchAll(/^ +([\w-]+): (.*)$/gm);
  const headers = Object.fromEntries([...rules].map(([, name, value]) => [name!.toLowerCase(), value!]));
  return { headers: { ...headers, 'content-type': 'text/html; charset=utf-8' }, plain, compressed: gzipSync(plain) };
}

export const isConsoleRequest = (method: string, target: string): boolean =>
  target.startsWith(CONSOLE_PATH) && target.split('?')[0] === CONSOLE_PATH && (method === 'GET' || method === 'HEAD');

/** Throws if the console has not been built. */
export function consoleAsset(method: string, acceptEncoding = ''): Asset {
  cached ??= load();
  const compress = allowsGzip({ headers: new Headers({ 'accept-encoding': acceptEncoding }) });
  const body = compress ? cached.compressed : cached.plain;
  const framing = { 'content-length': String(body.length), ...(compress && { 'content-encoding': 'gzip' }) };
  return {
    headers: { ...cached.headers, ...framing, vary: 'accept-encoding' },
    body: method === 'HEAD' ? Buffer.alloc(0) : body,
  };
}
