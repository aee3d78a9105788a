import { createHash } from 'node:crypto';
import { inKeyOrder, type JsonValue } from '../../machinery/api/object.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';

/** Without vowels, so that a hash spells no word. */
const ALPHABET = 'bcdfghjklmnpqrstvwxz2456789';

export const safeEncode = (hash: number): string =>
  [...String(hash)].map((digit) => ALPHABET[digit.charCodeAt(0) % ALPHABET.length]).join('');

/**
 * A short name for a template, in upstream's form. The value differs from upstream's, which hashes Go's debug output. That
 * is harmless, because both find a template's ReplicaSet or revision by comparing content.
 */
export function templateHash(template: JsonValue, collisionCount = 0): string {
  const digest = createHash('sha256')
    .update(stringifyJson([inKeyOrder(template), collisionCount]))
    .digest();
  return safeEncode(digest.readUInt32BE());
}
