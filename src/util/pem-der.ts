/** Decodes PEM for the X.509 library, whose own pattern takes exponential time on a block with many headers. */
import { Buffer } from 'node:buffer';
import { pemBlocks } from './pem.ts';

export interface DecodedBlock {
  type: string;
  rawData: ArrayBuffer;
  /** The number of its header lines. */
  headers: number;
}

const SEQUENCE = 0x30;

/** The blocks whose content is base64. */
export function decodePem(pem: string): DecodedBlock[] {
  return pemBlocks(pem).flatMap(({ label, body }) => {
    const lines = body.replaceAll('\r', '');
    if (!lines.startsWith('\n') || !lines.endsWith('\n')) return [];
    const lastColon = lines.lastIndexOf(':');
    const start = lastColon < 0 ? 0 : lines.indexOf('\n', lastColon);
    const base64 = lines.slice(start).trim();
    if (base64 === '' || /[^A-Za-z0-9+/=\n]/.test(base64)) return [];
    const headers = lines.slice(0, start).split('\n').length - 1;
    return [{ type: label, rawData: new Uint8Array(Buffer.from(base64, 'base64')).buffer, headers }];
  });
}

/** Throws for other bytes, which the library would read as PEM. */
export function requireDer<T extends ArrayBuffer | Uint8Array<ArrayBuffer>>(data: T): T {
  const bytes = data instanceof Uint8Array ? data : new Uint8Array(data);
  if (bytes[0] !== SEQUENCE) throw new TypeError('not a DER sequence');
  return data;
}

/** The content of the first block. Throws unless there is one and it is DER. */
export function firstDer(pem: string): ArrayBuffer {
  const [block] = decodePem(pem);
  if (block === undefined) throw new TypeError('no PEM block');
  return requireDer(block.rawData);
}
