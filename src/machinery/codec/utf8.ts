const utf8 = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });

/** Decodes as Go does: one U+FFFD for each invalid byte, where TextDecoder gives one for a truncated sequence. */
export function decodeUtf8(bytes: Uint8Array): string {
  const text = utf8.decode(bytes);
  if (!text.includes('\ufffd')) return text;
  const marked = new Uint8Array(bytes);
  for (let at = 0; at < bytes.length;) {
    const width = sequenceAt(bytes, at);
    if (typeof width === 'number') at += width;
    else marked[at++] = 0xff;
  }
  return utf8.decode(marked);
}

/** The smallest code point that needs so many bytes. */
const SMALLEST: readonly number[] = [0, 0, 0x80, 0x800, 0x10000];

/** How many bytes the character at `at` has, or libyaml's error for them. */
export function sequenceAt(bytes: Uint8Array, at: number): number | string {
  const first = bytes[at]!;
  if (first < 0x80) return 1;
  const width = Math.clz32(~first << 24);
  if (width < 2 || width > 4) return 'invalid leading UTF-8 octet';
  if (at + width > bytes.length) return 'incomplete UTF-8 octet sequence';
  let code = first & (0x7f >> width);
  for (let i = 1; i < width; i++) {
    const octet = bytes[at + i]!;
    if ((octet & 0xc0) !== 0x80) return 'invalid trailing UTF-8 octet';
    code = (code << 6) | (octet & 0x3f);
  }
  if (code < SMALLEST[width]!) return 'invalid length of a UTF-8 sequence';
  return (code >= 0xd800 && code <= 0xdfff) || code > 0x10ffff ? 'invalid Unicode character' : width;
}
