export interface PemBlock {
  label: string;
  /** What stands between the two markers. */
  body: string;
  /** The block with its markers. */
  text: string;
  /** The offset of `text`. */
  start: number;
}

const BEGIN = '-----BEGIN ';
const DASHES = '-----';

/** The complete PEM blocks of a text, in order. Skips what is around them. */
export function pemBlocks(pem: string): PemBlock[] {
  const blocks: PemBlock[] = [];
  for (let start = pem.indexOf(BEGIN), next: number; start >= 0; start = next) {
    next = pem.indexOf(BEGIN, start + BEGIN.length);
    const piece = pem.slice(start, next < 0 ? undefined : next);
    const labelEnd = piece.indexOf(DASHES, BEGIN.length);
    const bodyEnd = piece.indexOf('-----END ', labelEnd + DASHES.length);
    const label = piece.slice(BEGIN.length, labelEnd);
    const end = `-----END ${label}${DASHES}`;
    if (bodyEnd < 0 || label.includes('\n') || !piece.startsWith(end, bodyEnd)) continue;
    const body = piece.slice(labelEnd + DASHES.length, bodyEnd);
    blocks.push({ label, body, text: piece.slice(0, bodyEnd + end.length), start });
  }
  return blocks;
}

/** The certificate blocks of a text, with their markers. */
export const pemCertificates = (pem: string): string[] =>
  pemBlocks(pem)
    .filter(({ label }) => label === 'CERTIFICATE')
    .map(({ text }) => text);
