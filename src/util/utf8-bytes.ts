/** Text in UTF-8 with a character for each byte, as Node.js writes a header and nginx matches a path. */
export const utf8Bytes = (text: string): string => Buffer.from(text).toString('latin1');
