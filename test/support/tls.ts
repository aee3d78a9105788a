import 'reflect-metadata';
import { createPublicKey, type KeyObject } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname, join } from 'node:path';
import { type ConnectionOptions, connect } from 'node:tls';
import * as x509 from '@peculiar/x509';
import { DAY_MS, type KeyPair } from '../../src/apiserver/tenants/pki.ts';
import { issuedBy } from '../../src/machinery/certificates/authority.ts';
import { newKey, pemOf } from './pki.ts';

interface Request {
  /** Absent: self-signed. */
  by?: KeyPair;
  ca?: boolean;
  names?: string[];
  /** From now. */
  days?: [from: number, to: number];
  key?: KeyObject;
  serialNumber?: string;
  extensions?: x509.Extension[];
}

/** A user's certificate. */
export async function issue(subject: string, request: Request = {}): Promise<KeyPair> {
  const { by, ca = false, names = [], days = [-1, 400], key = newKey('P-256'), extensions = [] } = request;
  const now = Math.floor(Date.now() / 1000) * 1000;
  const alternatives = names.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value }) as const);
  const fields = {
    subject,
    serialNumber: request.serialNumber ?? '',
    publicKey: new x509.PublicKey(createPublicKey(key).export({ type: 'spki', format: 'der' })),
    notBefore: new Date(now + days[0] * DAY_MS),
    notAfter: new Date(now + days[1] * DAY_MS),
    extensions: [
      new x509.BasicConstraintsExtension(ca),
      ...extensions,
      ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(alternatives)] : []),
    ],
  };
  const rsa = key.asymmetricKeyType === 'rsa';
  const algorithm = { name: rsa ? 'RSASSA-PKCS1-v1_5' : 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const der = key.export({ type: 'pkcs8', format: 'der' });
  const signer = by
    ? await issuedBy(new x509.X509Certificate(by.cert), by.key)
    : {
        issuer: subject,
        signingAlgorithm: algorithm,
        signingKey: await crypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']),
      };
  const certificate = await x509.X509CertificateGenerator.create({ ...signer, ...fields });
  return { cert: `${certificate.toString('pem')}\n`, key: pemOf(key) };
}

/** Writes `STEM.crt` and `STEM.key`, or the half that is given. */
export function putPair(stem: string, { cert, key }: Partial<KeyPair>): void {
  mkdirSync(dirname(stem), { recursive: true });
  if (cert !== undefined) writeFileSync(`${stem}.crt`, cert);
  if (key !== undefined) writeFileSync(`${stem}.key`, key);
}

export const contentsOf = (folder: string): Record<string, string> =>
  Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]));

export interface Handshake {
  /** The certificate's common name. */
  name: unknown;
  authorized: boolean;
  version: string | null;
  cipher: string;
  protocol: string | false | null;
}

export function handshake(port: number, options: ConnectionOptions = {}): Promise<Handshake> {
  return new Promise((resolve, reject) => {
    const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false, ...options }, () => {
      resolve({
        name: socket.getPeerCertificate().subject.CN,
        authorized: socket.authorized,
        version: socket.getProtocol(),
        cipher: socket.getCipher().standardName,
        protocol: socket.alpnProtocol,
      });
      socket.destroy();
    }).on('error', reject);
  });
}
