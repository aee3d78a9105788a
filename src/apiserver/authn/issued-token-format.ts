/**
 * An issued token is `gunwale-user-ID-SECRET-MAC`. Only its stored hash authenticates it. The MAC lets an isolate that has
 * not loaded that hash yet tell a new token, which is worth a quorum read, from a guess.
 */

import { hex } from '../../util/cache.ts';
import type { Config } from '../config/index.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { digest } from './static-token.ts';
import { equalText } from './token-table.ts';

const FORMAT = /^gunwale-user-([0-9a-f]{16})-[0-9a-f]{64}-[0-9a-f]{32}$/;
const HMAC = { name: 'HMAC', hash: 'SHA-256' };
const MAC_BYTES = 16;

const randomHex = (bytes: number): string => hex(crypto.getRandomValues(new Uint8Array(bytes)).buffer);

/** Undefined for a token of another kind. */
export const tokenId = (token: string): string | undefined => FORMAT.exec(token)?.[1];

export const tokenHash = (tenant: string, token: string): Promise<string> => digest(`${tenant}\n${token}`);

/** Any of the cluster's private keys will do: the MAC matters only until every isolate has loaded the hash. */
async function macOf(text: string, config: Config): Promise<string | undefined> {
  const secret = config.clusterSigning?.key ?? config.serviceAccountKeys[0]?.privateJwk.d;
  if (typeof secret !== 'string' || secret === '') return undefined;
  const encoder = new TextEncoder();
  const key = await crypto.subtle.importKey('raw', encoder.encode(secret), HMAC, false, ['sign']);
  const mac = await crypto.subtle.sign(HMAC, key, encoder.encode(`${originalUidOf(config)}\n${text}`));
  return hex(mac.slice(0, MAC_BYTES));
}

export async function generateToken(config: Config): Promise<{ id: string; token: string }> {
  const id = randomHex(8);
  const text = `gunwale-user-${id}-${randomHex(32)}-`;
  return { id, token: text + ((await macOf(text, config)) ?? randomHex(MAC_BYTES)) };
}

export async function hasValidMac(token: string, config: Config): Promise<boolean> {
  const expected = await macOf(token.slice(0, -2 * MAC_BYTES), config);
  return expected !== undefined && equalText(token.slice(-2 * MAC_BYTES), expected);
}
