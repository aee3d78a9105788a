/** Serves the console and the standalone client as a deployed Worker serves the static assets of wrangler.toml. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { allowsGzip } from '../apiserver/request/compression.ts';
import { ASSET_PATHS, CONSOLE_PATH } from '../apiserver/tenants/sign-in.ts';
import { CLIENT_CHECKSUM_PATH, CLIENT_PATH } from '../util/client-download.ts';
import { buildFolder } from './project.ts';

export interface Asset {
  headers: Record<string, string>;
  body: Buffer;
}

interface Loaded {
  headers: Asset['headers'];
  plain: Buffer;
  /** Made on first use, because it holds up the proxy. */
  compressed?: Buffer;
}

const cached = new Map<string, Loaded>();

function loadFile(file: string, headers: Asset['headers']): Loaded {
  return { headers, plain: readFileSync(join(buildFolder, 'assets', file)) };
}

function load(path: string): void {
  if (path === CONSOLE_PATH) {
    const rules = readFileSync(join(buildFolder, 'assets/_headers'), 'utf8').matchAll(/^ +([\w-]+): (.*)$/gm);
    const headers = Object.fromEntries([...rules].map(([, name, value]) => [name!.toLowerCase(), value!]));
    cached.set(path, loadFile(`${path}index.html`, { ...headers, 'content-type': 'text/html; charset=utf-8' }));
    return;
  }
  // Together, so that they still match after the checkout is built again.
  for (const file of [CLIENT_PATH, CLIENT_CHECKSUM_PATH])
    cached.set(file, loadFile(file, { 'content-type': 'application/octet-stream' }));
}

/** Undefined if the request is for the Worker. */
export const assetPathOf = (method: string, target: string): string | undefined =>
  method === 'GET' || method === 'HEAD'
    ? ASSET_PATHS.find((path) => target.startsWith(path) && target.split('?')[0] === path)
    : undefined;

/** Throws if it has not been built. */
export function staticAsset(path: string, method: string, acceptEncoding = ''): Asset {
  if (!cached.has(path)) load(path);
  const asset = cached.get(path)!;
  const compress = allowsGzip({ headers: new Headers({ 'accept-encoding': acceptEncoding }) });
  if (compress) asset.compressed ??= gzipSync(asset.plain);
  const body = compress ? asset.compressed! : asset.plain;
  const framing = { 'content-length': String(body.length), ...(compress && { 'content-encoding': 'gzip' }) };
  return {
    headers: { ...asset.headers, ...framing, vary: 'accept-encoding' },
    body: method === 'HEAD' ? Buffer.alloc(0) : body,
  };
}
