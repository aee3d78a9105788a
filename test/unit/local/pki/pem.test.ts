import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { readKeyPair, readPrivateKey, readPublicKeys } from '../../../../src/local/pki/pem.ts';
import { UsageError } from '../../../../src/local/usage.ts';
import { foreignAuthority, KINDS, newKey, pemOf, withFiles } from '../../../support/pki.ts';

const PARAMETERS = '-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n';

test.each(KINDS)('a %s key is read in every usual form', async (kind) => {
  const { cert, key } = await foreignAuthority(kind);
  const traditional = pemOf(createPrivateKey(key), kind === 'RSA' ? 'pkcs1' : 'sec1');
  const forms = {
    key,
    traditional,
    parameters: PARAMETERS + traditional,
    combined: `Bag Attributes\n  localKeyID: 01\n${cert}Key Attributes: <none>\n${traditional}trailer`,
    windows: `\ufeff${key.replaceAll('\n', '\r\n')}`,
    utf16: Buffer.from(`\ufeff${key}`, 'utf16le'),
    mislabelled: traditional.replace(/(RSA|EC) PRIVATE/g, 'PRIVATE'),
  };
  const at = withFiles(forms);
  for (const name of Object.keys(forms)) expect(readPrivateKey('--key', at(`@${name}`)), name).toBe(key);
  expect(readKeyPair('--cert', at('@combined'), '--key', at('@combined'))).toEqual({ cert, key });
});

const ec = newKey('P-256');
const cipher = { format: 'pem', cipher: 'aes-128-cbc', passphrase: 'secret' } as const;

test.each([
  ['holds an encrypted key', ec.export({ type: 'pkcs8', ...cipher })],
  ['holds an encrypted key', ec.export({ type: 'sec1', ...cipher })],
  ['holds a damaged private key', pemOf(ec).replace(/\n.{20}/, '\n')],
  [
    'holds a key in OpenSSH format',
    pemOf(ec)
      .replaceAll('PRIVATE', 'OPENSSH PRIVATE')
      .replace(/\n.{20}/, '\n'),
  ],
  ['holds no PEM private key', pemOf(createPublicKey(ec), 'spki')],
  ['holds no PEM private key', ''],
  ['holds a key of type secp256k1', pemOf(generateKeyPairSync('ec', { namedCurve: 'secp256k1' }).privateKey)],
])('a file that %s is named (%#)', (cause, content) => {
  const at = withFiles({ file: content });
  expect(() => readPrivateKey('--key', at('@file'))).toThrow(UsageError);
  expect(() => readPrivateKey('--key', at('@file'))).toThrow(at(`The --key @file ${cause}`));
});

test('a chain is kept, and the key must be that of its first certificate', async () => {
  const [a, b] = [await foreignAuthority('P-256'), await foreignAuthority('P-384')];
  const at = withFiles({
    chain: a.cert + b.cert,
    a: a.key,
    b: b.key,
    damaged: a.cert + b.cert.replace(/\n.{20}/, '\n'),
  });
  const read = (cert: string, key: string) => readKeyPair('--cert', at(cert), '--key', at(key));
  expect(read('@chain', '@a').cert).toBe(a.cert + b.cert);
  expect(() => read('@chain', '@b')).toThrow(at('--key @b does not match the first certificate in the --cert @chain.'));
  expect(() => read('@damaged', '@a')).toThrow('holds a damaged certificate (number 2)');
  expect(() => read('@a', '@a')).toThrow('holds no PEM certificate');
});

test('public keys come from public keys, private keys and certificates', async () => {
  const { cert, key } = await foreignAuthority('RSA');
  const [rsa, other] = [createPublicKey(key), createPublicKey(ec)];
  const at = withFiles({ all: cert + pemOf(rsa, 'pkcs1') + PARAMETERS + pemOf(ec, 'sec1') + pemOf(other, 'spki') });
  const read = readPublicKeys('--keys', at('@all'));
  expect(read.map((one) => pemOf(one, 'spki'))).toEqual([rsa, rsa, other, other].map((one) => pemOf(one, 'spki')));
});
