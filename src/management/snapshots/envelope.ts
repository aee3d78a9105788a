/**
 * An encrypted snapshot: a header that says how the key is derived, then the plain file in pieces, one JWE per line. The
 * plain file's checksum detects missing or reordered pieces.
 *
 * The header has `format`, `version` and `encryption: {key, salt}`. Each JWE is compact (`dir`, `A256GCM`) and holds up to
 * 256 KiB. By `key`, the content key is:
 *
 * - `passphrase`: scrypt (N = 2^17, r = 8, p = 1) of the trimmed NFC text, with the text of `salt`. A key file that is not
 *   UTF-8 counts as its base64.
 * - `root-key`: HKDF-SHA256 of the root key, with the info `gunwale/v1/snapshot/SALT`.
 */
import { Buffer } from 'node:buffer';
import { scryptSync } from 'node:crypto';
import { CompactEncrypt, compactDecrypt } from 'jose';
import * as v from 'valibot';
import { deriveKey, isRootKey, randomSecret, rootKeysOf } from '../../apiserver/tenants/root-key.ts';
import { type Chunks, FORMAT, fieldsOf, joinLines, jsonLine, linesOf, requireFormat, SnapshotError } from './format.ts';

const PIECE_BYTES = 256 << 10;
const JWE = { alg: 'dir', enc: 'A256GCM' };
const SCRYPT = { N: 2 ** 17, r: 8, p: 1, maxmem: 256 << 20 };

const encryptionSchema = v.object({
  key: v.picklist(['passphrase', 'root-key']),
  salt: v.pipe(v.string(), v.length(43)),
});
type Encryption = v.InferOutput<typeof encryptionSchema>;
export type KeyKind = Encryption['key'];

/** Supplies the passphrase, or root keys separated by commas. Throws if it has none. */
export type SecretSource = (kind: KeyKind) => string;

async function keyOf({ key, salt }: Encryption, secret: string): Promise<Uint8Array> {
  return key === 'root-key' ? deriveKey(secret, `snapshot/${salt}`) : scryptSync(secret.normalize(), salt, 32, SCRYPT);
}

export async function* encrypted(chunks: Chunks, kind: KeyKind, secret: string): AsyncGenerator<Buffer, void> {
  const encryption = { key: kind, salt: randomSecret() };
  const key = await keyOf(encryption, secret);
  yield joinLines([jsonLine({ ...FORMAT, encryption })]);
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
      const jwe = new CompactEncrypt(chunk.subarray(at, at + PIECE_BYTES)).setProtectedHeader(JWE);
      yield Buffer.from(`${await jwe.encrypt(key)}\n`);
    }
  }
}

/** The plain file, whether or not the input is encrypted. */
export async function* decrypted(chunks: Chunks, secretFor: SecretSource): AsyncGenerator<Uint8Array, void> {
  const lines = linesOf(chunks);
  for await (const first of lines) {
    const header = fieldsOf(first);
    requireFormat(header);
    if (header.encryption !== undefined) return yield* decryptPieces(lines, header.encryption, secretFor);
    yield joinLines([first]);
    for await (const line of lines) yield joinLines([line]);
  }
}

async function* decryptPieces(
  lines: AsyncIterable<Buffer>,
  encryption: unknown,
  secretFor: SecretSource,
): AsyncGenerator<Uint8Array, void> {
  if (!v.is(encryptionSchema, encryption))
    throw new SnapshotError('the snapshot is damaged: its encryption is unknown');
  const secret = secretFor(encryption.key);
  const secrets = encryption.key === 'root-key' ? rootKeysOf(secret).filter(isRootKey) : [secret];
  let keys = await Promise.all(secrets.map((each) => keyOf(encryption, each)));
  let cause = `the ${encryption.key.replace('-', ' ')} is wrong, or the snapshot is damaged`;
  for await (const line of lines) {
    const attempts = keys.map(async (key) => ({
      ...(await compactDecrypt(line, key, { keyManagementAlgorithms: [JWE.alg] })),
      key,
    }));
    const opened = await Promise.any(attempts).catch(() => undefined);
    if (opened === undefined) throw new SnapshotError(cause);
    keys = [opened.key];
    cause = 'the snapshot is damaged or truncated: a part of it does not decrypt';
    yield opened.plaintext;
  }
}
