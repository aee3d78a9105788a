const CHUNK = 0x8000;

/** Standard base64 with padding. */
export function toBase64(bytes: Uint8Array): string {
  let binary = '';
  for (let i = 0; i < bytes.length; i += CHUNK) binary += String.fromCharCode(...bytes.subarray(i, i + CHUNK));
  return btoa(binary);
}

/** The bytes of valid standard base64. */
export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  const out = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) out[i] = binary.charCodeAt(i);
  return out;
}

/** The first byte of padded base64 at which Go's decoder finds that it is none. */
export function base64Fault(text: string): number {
  const breaks = (from: number) => from + /^[\r\n]*/.exec(text.slice(from))![0].length;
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
