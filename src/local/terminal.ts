/** Keeps text from servers and tenants from controlling the operator's terminal. */
import type { Writable } from 'node:stream';

/** Control characters but tab and line feed, and the marks that reorder text. */
const UNSAFE = /[^\P{Cc}\t\n]|\p{Bidi_Control}/gu;

/** In the notation of JSON, so that JSON output keeps its meaning. */
const escaped = (text: string): string =>
  text.replace(UNSAFE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** Escapes control characters in all that is written to the stream from now on. */
export function escapeControls(stream: Writable): void {
  const write = stream.write.bind(stream) as (chunk: string | Uint8Array, ...rest: unknown[]) => boolean;
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    const text = typeof chunk === 'string' ? chunk : Buffer.from(chunk).toString();
    const safe = escaped(text);
    return write(safe === text ? chunk : safe, ...rest);
  };
}

/** For another's text within a line of ours, where a line break could forge the next line. */
export const oneLine = (text: string): string => escaped(text.replace(/[\t\r\n]+/g, ' '));
