/** Reads the keys of service account tokens into settings. Throws UsageError. */
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import * as v from 'valibot';
import type { Config } from '../../apiserver/config/index.ts';
import { jwkError, keyIdOf, tokenKeyError } from '../../apiserver/config/service-accounts.ts';
import { parseJsonText } from '../../apiserver/config/text.ts';
import { readGiven, readParsed } from '../files/files.ts';
import { readPrivateKey, readPublicKeys, unusable } from './pem.ts';

type PublicKey = Config['serviceAccountPublicKeys'][number];

const keySet = v.object({ keys: v.pipe(v.array(v.looseObject({ kid: v.optional(v.string()) })), v.nonEmpty()) });

function describe(flag: string, path: string, key: KeyObject): PublicKey {
  const error = tokenKeyError(key);
  if (error !== undefined) unusable(flag, path, `holds ${error}`);
  const publicJwk = key.export({ format: 'jwk' });
  // The id is that of the usual encoding, whichever the file has.
  return { kid: keyIdOf(createPublicKey({ key: publicJwk, format: 'jwk' })), publicJwk: { ...publicJwk } };
}

export function readSigningKey(flag: string, path: string): NonNullable<Config['serviceAccountSigningKey']> {
  const key = createPrivateKey(readPrivateKey(flag, path));
  return { kid: describe(flag, path, createPublicKey(key)).kid, privateJwk: { ...key.export({ format: 'jwk' }) } };
}

function parseKeySet(text: string): Record<string, unknown>[] {
  const set = parseJsonText(text);
  if (!v.is(keySet, set)) throw new Error('it is not a JWKS with at least one key.');
  for (const [index, jwk] of set.keys.entries()) {
    const error = jwkError('public', jwk);
    if (error !== undefined) throw new Error(`keys[${index}] ${error}.`);
  }
  return set.keys;
}

/** Only the public halves. A JWKS keeps its key ids: it is the only form in which a generated key leaves a cluster. */
export function readVerificationKeys(flag: string, path: string): PublicKey[] {
  if (!readGiven(flag, path).trimStart().startsWith('{'))
    return readPublicKeys(flag, path).map((key) => describe(flag, path, key));
  return readParsed(flag, path, parseKeySet).map((jwk) => {
    const { kid, publicJwk } = describe(flag, path, createPublicKey({ key: jwk, format: 'jwk' }));
    return { kid: String(jwk.kid ?? kid), publicJwk };
  });
}
