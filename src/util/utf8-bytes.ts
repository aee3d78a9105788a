/** Text in UTF-8 with a character for each byte, as Node.js writes a header and nginx matches a path. */
export const utf8Bytes = (text: string): string =>
  text.replace(/\P{ASCII}+/gu, (run) =>
    Array.from(new TextEncoder().encode(run), (byte) => String.fromCharCode(byte)).join(''),
  );

/** The reverse of {@link utf8Bytes}. */
export const utf8Text = (bytes: string): string =>
  new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
