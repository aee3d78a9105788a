// The X.509 library needs the metadata API, and needs it first.
import 'reflect-metadata';
import { X509Certificate } from '@peculiar/x509';
import { decodeBundle, requireDer } from '../../../util/pem-der.ts';

/** The certificates of a PEM bundle. Throws for what is none. */
export function certificatesOfPem(pem: string): X509Certificate[] {
  return decodeBundle(pem).map(({ rawData }) => new X509Certificate(requireDer(rawData)));
}
