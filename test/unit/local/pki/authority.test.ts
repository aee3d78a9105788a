import 'reflect-metadata';
import { X509Certificate as NodeCertificate } from 'node:crypto';
import { Pkcs10CertificateRequestGenerator, X509Certificate } from '@peculiar/x509';
import { expect, it } from 'vitest';
import { chainTo } from '../../../../src/apiserver/authn/certificate-chain.ts';
import { makeAuthority, makeLeaf } from '../../../../src/apiserver/tenants/pki.ts';
import { type VerifiedRequest, verifiedRequestOf } from '../../../../src/machinery/certificates/requests.ts';
import { signRequest } from '../../../../src/machinery/certificates/sign.ts';
import { parseCertificate } from '../../../../src/machinery/certificates/x509/certificate.ts';
import { foreignAuthority, KINDS } from '../../../support/pki.ts';
import { algorithms } from '../../apiserver/authn/certificates.ts';

it.each([...KINDS, 'Ed25519'] as const)('a %s authority issues certificates that verify', async (kind) => {
  const ca = await foreignAuthority(kind);
  const keys = (await crypto.subtle.generateKey(algorithms.ECDSA, true, ['sign', 'verify'])) as CryptoKeyPair;
  const request = await Pkcs10CertificateRequestGenerator.create({
    name: 'CN=bob',
    keys,
    signingAlgorithm: algorithms.ECDSA,
  });
  const verified = verifiedRequestOf({ request: btoa(request.toString('pem')) }) as VerifiedRequest;
  const signer = { certificate: ca.cert, key: ca.key, durationSeconds: 3600 };
  const issued = [
    (await makeLeaf(ca, [{ CN: ['ann'] }], 'clientAuth', [])).cert,
    await signRequest(verified, ['client auth'], undefined, signer, new Date()),
  ];
  const [root, nodeRoot] = [new X509Certificate(ca.cert), new NodeCertificate(ca.cert)];
  for (const pem of issued) {
    const [leaf, nodeLeaf] = [new X509Certificate(pem), new NodeCertificate(pem)];
    expect([nodeLeaf.checkIssued(nodeRoot), nodeLeaf.verify(nodeRoot.publicKey)]).toEqual([true, true]);
    // Go finds the issuer by the bytes of its name.
    expect(Buffer.from(leaf.issuerName.toArrayBuffer())).toEqual(Buffer.from(root.subjectName.toArrayBuffer()));
    expect(chainTo(parseCertificate(leaf.rawData), [parseCertificate(root.rawData)], [], Date.now())).toHaveLength(2);
  }
});

it.each(['a"b"', 'a\\b', '#0c0161', 'a,O=system:masters', '\ufeffa'])(
  'generates certificates for the exact name %j',
  async (name) => {
    const ca = await makeAuthority(name);
    const leaf = await makeLeaf(ca, [{ CN: [name] }], 'clientAuth', []);
    for (const { cert } of [ca, leaf])
      expect({ ...new NodeCertificate(cert).toLegacyObject().subject }).toEqual({ CN: name });
  },
);
