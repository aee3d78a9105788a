const CHUNK = 0x8000;

/** A character for each byte. */
export function byteString(bytes: Uint8Array): string {
  let binary = '';
  // Spreading would go through an iterator.
  for (let i = 0; i < bytes.length; i += CHUNK)
    binary += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(i, i + CHUNK));
  return binary;
}

/** Standard base64 with padding. */
export const toBase64 = (bytes: Uint8Array): string => btoa(byteString(bytes));

/** The bytes of valid standard base64. */
export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  const out = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) out[i] = binary.charCodeAt(i);
  return out;
}

/** The first byte of padded base64 at which Go's decoder finds that it is none. */
export function base64Fault(text: string): number {
  const breaks = (from: number) => {
    let end = from;
    while (text[end] === '\r' || text[end] === '\n') end++;
    return end;
  };
  let digits = 0;
  let at = breaks(0);
  while (at < text.length && /[A-Za-z0-9+/]/.test(text[at]!)) {
    digits = (digits + 1) % 4;
    at = breaks(at + 1);
  }
  if (at === text.length) return at - digits;
  if (text[at] !== '=' || digits < 2) return at;
  if (digits === 3) return breaks(at + 1);
  const second = breaks(at + 1);
  if (second === text.length) return second;
  return text[second] === '=' ? breaks(second + 1) : second - 1;
}
