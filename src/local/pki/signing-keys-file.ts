/** The data folder's list of keys that sign service account tokens. */
import { createPrivateKey } from 'node:crypto';
import * as v from 'valibot';
import { makeServiceAccountKey, type SigningKey } from '../../apiserver/tenants/pki.ts';
import { attempt } from '../attempt.ts';
import { readParsed, writePrivately } from '../files/files.ts';
import { isPresent } from './stored-pair.ts';

export const SIGNING_KEYS_FILE = 'service-account.json';

const privateJwk = v.variant('kty', [
  v.looseObject({ kty: v.literal('RSA') }),
  v.looseObject({ kty: v.literal('EC'), crv: v.picklist(['P-256', 'P-384', 'P-521']) }),
]);
const keyList = v.pipe(
  v.string(),
  v.parseJson(),
  v.array(v.object({ kid: v.string(), privateJwk: v.record(v.string(), v.unknown()) })),
  v.minLength(1),
);

function isSigningKey(jwk: unknown): boolean {
  const key = attempt(() => createPrivateKey({ key: v.parse(privateJwk, jwk), format: 'jwk' }));
  return key !== undefined && (key.asymmetricKeyDetails?.modulusLength ?? 2048) >= 2048;
}

/** Its errors quote nothing, because the text is secret. */
function parseSigningKeys(text: string): SigningKey[] {
  const { success, output } = v.safeParse(keyList, text);
  if (!success)
    throw new Error(
      'it must be a JSON list of {"kid", "privateJwk"}. Restore it, or remove it, which invalidates all service account tokens. For a PEM key, use --service-account-signing-key-file.',
    );
  const bad = output.findIndex((key) => !isSigningKey(key.privateJwk));
  if (bad >= 0)
    throw new Error(`entry ${bad + 1} is not a private RSA key of at least 2048 bits, or P-256, P-384 or P-521 key.`);
  return output;
}

/** Undefined if there is no file. Throws UsageError. */
export const readSigningKeys = (path: string): SigningKey[] | undefined =>
  isPresent(path) ? readParsed('service account key list', path, parseSigningKeys) : undefined;

export async function generateSigningKeys(path: string): Promise<SigningKey[]> {
  const keys = [await makeServiceAccountKey()];
  writePrivately(path, JSON.stringify(keys));
  return keys;
}
