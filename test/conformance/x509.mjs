// Certificates and PKCS#10 requests for cases that need fresh ones. A certificate signs itself: nothing verifies it.
import { constants, createPrivateKey, createPublicKey, sign } from 'node:crypto';

function der(tag, ...parts) {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const { length } = body;
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([tag, ...size]), body]);
}
const sequence = (...parts) => der(0x30, ...parts);
const hex = (text) => Buffer.from(text, 'hex');
const oid = (text) => der(6, hex(text));

const SHA256 = sequence(oid('608648016503040201'), hex('0500'));
const ALGORITHMS = {
  ed25519: sequence(oid('2b6570')),
  ed448: sequence(oid('2b6571')),
  ec: sequence(oid('2a8648ce3d040302')),
  rsa: sequence(oid('2a864886f70d01010b'), hex('0500')),
  pss: sequence(
    oid('2a864886f70d01010a'),
    sequence(der(0xa0, SHA256), der(0xa1, sequence(oid('2a864886f70d010108'), SHA256)), der(0xa2, hex('020120'))),
  ),
};
const NAME = sequence(der(0x31, sequence(oid('550403'), der(12, 'pod'))));

export const publicKeyOf = (key) => createPublicKey(key).export({ type: 'spki', format: 'der' });

export const signatureOf = (key, data, saltLength) =>
  sign(
    key.asymmetricKeyType.startsWith('ed') ? null : 'sha256',
    data,
    saltLength === undefined ? key : { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength },
  );

const signed = (content, key, algorithm = key.asymmetricKeyType) =>
  sequence(
    content,
    ALGORITHMS[algorithm],
    der(3, [0], signatureOf(key, content, algorithm === 'pss' ? 32 : undefined)),
  );

/** The same Ed25519 key for each `seed`, whose signatures do not vary either. */
export const fixedKey = (seed) =>
  createPrivateKey({
    key: Buffer.concat([hex('302e020100300506032b657004220420'), Buffer.alloc(32, seed)]),
    format: 'der',
    type: 'pkcs8',
  });

/** DER of a request without a subject. */
export const stubRequest = (key, { signer = key, algorithm } = {}) =>
  signed(sequence(hex('020100'), sequence(), publicKeyOf(key), der(0xa0)), signer, algorithm);

export const pem = (type, bytes) =>
  `-----BEGIN ${type}-----\n${Buffer.from(bytes)
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n')}-----END ${type}-----\n`;

/** PEM of a certificate that is valid between two times in milliseconds. */
export function certificate(key, from, to, { dns = [], emails = [], ca = false } = {}) {
  const time = (ms) => der(0x17, `${new Date(ms).toISOString().replace(/\D/g, '').slice(2, 14)}Z`);
  const names = [
    ...dns.map((name) => der(0x82, name)),
    ...emails.map((name) => der(0x81, name)),
    der(0x86, 'spiffe://example.com/a,b'),
  ];
  const extensions = [
    sequence(oid('551d11'), der(4, sequence(...names))),
    sequence(oid('551d13'), der(4, sequence(ca ? hex('0101ff') : []))),
  ];
  const content = sequence(
    der(0xa0, hex('020102')),
    hex('020101'),
    ALGORITHMS[key.asymmetricKeyType],
    NAME,
    sequence(time(from), time(to)),
    NAME,
    publicKeyOf(key),
    der(0xa3, sequence(...extensions)),
  );
  return pem('CERTIFICATE', signed(content, key));
}
