import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { beforeAll, describe, expect, test } from 'vitest';
import { chainTo } from '../../../../src/apiserver/authn/certificate-chain.ts';
import { type Certificate, parseCertificate } from '../../../../src/machinery/certificates/x509/certificate.ts';
import { algorithms, day } from './certificates.ts';
import { now } from './support.ts';

interface Made {
  certificate: Certificate;
  keys: CryptoKeyPair;
}
type Extensions = readonly x509.Extension[];

const at = (days: number) => new Date(now.getTime() + days * day);
const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
const ca = (pathLength?: number) => new x509.BasicConstraintsExtension(true, pathLength, true);
const usages = (flags: x509.KeyUsageFlags) => new x509.KeyUsagesExtension(flags, true);
const extended = (...names: string[]) => new x509.ExtendedKeyUsageExtension(names);
const other = (type: string, critical: boolean) => new x509.Extension(type, critical, new Uint8Array([5, 0]));

/** A certificate of the issuer's, or of its own. */
async function make(name: string, extensions: Extensions, issuer?: Made, until = 10): Promise<Made> {
  const keys = (await crypto.subtle.generateKey(algorithms.ECDSA, true, ['sign', 'verify'])) as CryptoKeyPair;
  const times = { notBefore: at(-10), notAfter: at(until), signingAlgorithm: algorithms.ECDSA };
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: `CN=${issuer?.certificate.subject.commonName ?? name}`,
    publicKey: keys.publicKey,
    signingKey: (issuer?.keys ?? keys).privateKey,
    ...times,
    extensions: [...extensions],
  });
  return { certificate: parseCertificate(certificate.rawData), keys };
}

/** How many certificates lead from the last of a line, each the issuer of the next, to the root; 0: none do. */
async function length(root: Made, line: readonly { extensions: Extensions; until?: number }[]): Promise<number> {
  const made: Made[] = [root];
  for (const [i, { extensions, until }] of line.entries())
    made.push(await make(`${i}`, extensions, made.at(-1), until));
  const [leaf, ...between] = made.slice(1).reverse();
  const intermediates = between.map(({ certificate }) => certificate);
  const found = chainTo(leaf!.certificate, [root.certificate], intermediates, now.getTime());
  return found?.length ?? 0;
}

const onlyDomainB = new x509.Extension('2.5.29.30', true, new Uint8Array(Buffer.from('3007a0053003820162', 'hex')));
const middle = { extensions: [ca()] };
const client = { extensions: [extended(clientAuth)] };

describe('the chain of a client certificate', () => {
  let root: Made;
  beforeAll(async () => {
    root = await make('root', [ca(), usages(x509.KeyUsageFlags.keyCertSign)]);
  });

  test.each([
    ['no intermediate', [client], 2],
    ['seven intermediates', [...Array(7).fill(middle), client], 9],
    ['one for any use', [{ extensions: [ca(), extended('2.5.29.37.0')] }, client], 3],
    ['a path of the length that is allowed', [{ extensions: [ca(1)] }, middle, client], 4],
    ['a longer one', [{ extensions: [ca(0)] }, middle, client], 0],
    ['one that has expired', [{ ...middle, until: -1 }, client], 0],
    ['one that is no authority', [{ extensions: [new x509.BasicConstraintsExtension(false)] }, client], 0],
    ['one that does not say what it is', [{ extensions: [] }, client], 0],
    ['one that may not sign', [{ extensions: [ca(), usages(x509.KeyUsageFlags.digitalSignature)] }, client], 0],
    ['one for servers', [{ extensions: [ca(), extended(serverAuth)] }, client], 0],
    ['one with what nobody knows, critical', [{ extensions: [ca(), other('1.2.3.4', true)] }, client], 0],
    ['one with what nobody knows', [{ extensions: [ca(), other('1.2.3.4', false)] }, client], 3],
    ['one that may name only some', [{ extensions: [ca(), onlyDomainB] }, client], 3],
    [
      'the same, with a name outside them',
      [
        { extensions: [ca(), onlyDomainB] },
        { extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: 'a' }])] },
      ],
      0,
    ],
    ['a client with what nobody knows, critical', [{ extensions: [other('1.2.3.4', true)] }], 0],
    ['a client that is a server', [{ extensions: [extended(serverAuth)] }], 0],
    ['a client for codes and clients', [{ extensions: [extended(x509.ExtendedKeyUsage.codeSigning, clientAuth)] }], 2],
    ['a client that has expired', [{ ...client, until: -1 }], 0],
  ] as const)('with %s: %i', async (_title, line, expected) => {
    expect(await length(root, line)).toBe(expected);
  });

  test.each([768, 8200])('has no RSA key of %i bits', async (bits) => {
    const { certificate } = await make('x', client.extensions, root);
    const leaf: Certificate = { ...certificate, publicKey: { ...certificate.publicKey!, type: 'RSA', bits } };
    expect(chainTo(leaf, [root.certificate], [], now.getTime())).toBeUndefined();
  });

  test('has no certificate with huge extensions', async () => {
    const huge = new x509.Extension('1.2.3.4', false, new Uint8Array(128 << 10));
    await expect(make('x', [huge], root)).rejects.toThrow('the extensions are larger than 131072 bytes');
  });

  test('does not begin with another root of the same name', async () => {
    const twin = await make('root', [ca()]);
    const leaf = await make('x', client.extensions, twin);
    expect(chainTo(leaf.certificate, [root.certificate], [twin.certificate], now.getTime())).toBeUndefined();
    expect(chainTo(leaf.certificate, [root.certificate, twin.certificate], [], now.getTime())).toHaveLength(2);
  });

  test('needs a root that may sign, for clients', async () => {
    const line = [client];
    expect(await length(await make('root', []), line)).toBe(0);
    expect(await length(await make('root', [extended(clientAuth)]), line)).toBe(0);
    expect(await length(await make('root', [ca(), extended(serverAuth)]), line)).toBe(0);
    expect(await length(await make('root', [ca(0)]), [middle, client])).toBe(0);
  });
});
