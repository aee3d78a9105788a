/** Decodes PEM as Go's encoding/pem does, so that both find the same blocks in a text. */
import { Buffer } from 'node:buffer';
import { pemBlocks } from './pem.ts';

export interface DecodedBlock {
  type: string;
  rawData: ArrayBuffer;
  /** The number of its header lines. */
  headers: number;
}

const SEQUENCE = 0x30;

const BEGIN = '-----BEGIN ';
const END = '\n-----END ';
const DASHES = '-----';

/** The line at `start` without trailing blanks, and the start of the next. */
function lineAt(text: string, start: number): [line: string, next: number] {
  const newline = text.indexOf('\n', start);
  let end = newline < 0 ? text.length : newline - Number(text[newline - 1] === '\r');
  while (text[end - 1] === ' ' || text[end - 1] === '\t') end--;
  return [text.slice(start, end), newline < 0 ? text.length : newline + 1];
}

/** `text` ends with the line before an END marker, and `trailer` is the rest of the marker's line. */
function decodeBlock(text: string, trailer: string): DecodedBlock | undefined {
  const begin = text.lastIndexOf(BEGIN);
  if (begin < 0 || (begin > 0 && text[begin - 1] !== '\n')) return undefined;
  let [label, start] = lineAt(text, begin + BEGIN.length);
  if (label !== trailer || !label.endsWith(DASHES)) return undefined;
  let headers = 0;
  for (; lineAt(text, start)[0].includes(':'); headers++) start = lineAt(text, start)[1];
  if (headers > 0 && start === text.length) return undefined;
  const base64 = text.slice(start).replace(/[ \t\r\n]+/g, '');
  if (base64.length % 4 !== 0 || /[^A-Za-z0-9+/=]|=[^=]|===/.test(base64)) return undefined;
  return {
    type: label.slice(0, -DASHES.length),
    rawData: new Uint8Array(Buffer.from(base64, 'base64')).buffer,
    headers,
  };
}

/** Skips malformed blocks, and the text between blocks. */
export function decodePem(pem: string): DecodedBlock[] {
  const blocks: DecodedBlock[] = [];
  for (let start = 0, end = pem.indexOf(END); end >= 0; end = pem.indexOf(END, start)) {
    const [trailer, next] = lineAt(pem, end + END.length);
    const block = decodeBlock(pem.slice(start, end + 1), trailer);
    if (block !== undefined) blocks.push(block);
    start = block === undefined ? end + END.length : next;
  }
  return blocks;
}

/** For settings, whose blocks may have been joined without a newline. */
export const decodeBundle = (pem: string): DecodedBlock[] => pemBlocks(pem).flatMap(({ text }) => decodePem(text));

/** Throws for other bytes, which the X.509 library would read as PEM, in exponential time. */
export function requireDer<T extends ArrayBuffer | Uint8Array<ArrayBuffer>>(data: T): T {
  const bytes = data instanceof Uint8Array ? data : new Uint8Array(data);
  if (bytes[0] !== SEQUENCE) throw new TypeError('not a DER sequence');
  return data;
}

/** The content of the first block. Throws unless there is one and it is DER. */
export function firstDer(pem: string): ArrayBuffer {
  const [block] = decodeBundle(pem);
  if (block === undefined) throw new TypeError('no PEM block');
  return requireDer(block.rawData);
}
