/** The encryption of snapshot files. */
import { scryptSync } from 'node:crypto';
import { compactDecrypt } from 'jose';
import { expect, it } from 'vitest';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { decrypted, encrypted } from '../../../../src/management/snapshots/envelope.ts';

const KEY = generateRootKey();

const encrypt = async (text: string, ...[kind, secret]: ['passphrase' | 'root-key', string]): Promise<string[]> =>
  (await Array.fromAsync(encrypted([Buffer.from(text)], kind, secret))).map(String);

const decrypt = async (lines: string[], keys: string): Promise<string> =>
  String(Buffer.concat(await Array.fromAsync(decrypted([Buffer.from(lines.join(''))], () => keys))));

it('a file opens only with its root key, and takes no piece of another file', async () => {
  const [file, other] = [await encrypt('own', 'root-key', KEY), await encrypt('other', 'root-key', KEY)];
  expect(await decrypt(file, `${generateRootKey()},${KEY}`)).toBe('own');
  await expect(decrypt(file, generateRootKey())).rejects.toThrow('the root key is wrong');
  await expect(decrypt([...file, other[1]!], KEY)).rejects.toThrow('a part of it does not decrypt');
});

it('a piece holds at most 256 KiB', async () => {
  const [header, ...pieces] = await encrypt('a'.repeat((256 << 10) + 1), 'root-key', KEY);
  const sizes = pieces.map(async (piece) => (await decrypt([header!, piece], KEY)).length);
  expect(await Promise.all(sizes)).toEqual([256 << 10, 1]);
});

it("a passphrase is stretched with the file's salt, at the documented cost", async () => {
  const [header, piece] = await encrypt('own', 'passphrase', 'open sesame');
  const key = scryptSync('open sesame', JSON.parse(header!).encryption.salt, 32, { N: 2 ** 17, maxmem: 256 << 20 });
  expect(Buffer.from((await compactDecrypt(piece!.trim(), key)).plaintext).toString()).toBe('own');
});
