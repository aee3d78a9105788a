// The X.509 library needs the metadata API, and needs it first.
import 'reflect-metadata';
import { X509Certificate } from '@peculiar/x509';
import { decodePem, requireDer } from '../../util/pem-der.ts';
import { text } from '../api/fields.ts';
import type { JsonValue } from '../api/object.ts';

/** Malformed certificates that may precede a good one. Parsing is slow. */
const MAX_TRIED_BYTES = 64 << 10;
const COULD_NOT = 'unable to load root certificates: ';

/**
 * What is wrong with the `caBundle` of a conversion webhook, in the words of client-go; undefined for one that can be
 * used, and for none.
 */
export function bundleFault(caBundle: JsonValue | undefined): string | undefined {
  const encoded = text(caBundle);
  if (encoded === '') return undefined;
  let pem: string;
  try {
    pem = atob(encoded);
  } catch {
    return `${COULD_NOT}unable to parse bytes as PEM block`;
  }
  const blocks = decodePem(pem);
  if (blocks.length === 0) return `${COULD_NOT}unable to parse bytes as PEM block`;
  const certificates = blocks.filter(({ type }) => type === 'CERTIFICATE');
  let room = MAX_TRIED_BYTES;
  for (const { rawData } of certificates) {
    if (isCertificate(rawData)) return undefined;
    room -= Math.max(rawData.byteLength, 1024);
    if (room < 0) break;
  }
  if (certificates.length === 0) return `${COULD_NOT}no valid certificate authority data seen`;
  return `${COULD_NOT}failed to parse certificate: x509: malformed certificate`;
}

function isCertificate(der: ArrayBuffer): boolean {
  try {
    return new X509Certificate(requireDer(der)).subject !== undefined;
  } catch {
    return false;
  }
}
