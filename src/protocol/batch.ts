/** Several requests in one call, or the responses to the first few of them. */
import { Reader, Writer } from './bytes.ts';

export function writeBatch(parts: readonly Uint8Array[], writer: Writer = new Writer(1024)): Uint8Array {
  for (const part of parts) writer.bytes(part);
  return writer.finish();
}

export function readBatch(bytes: Uint8Array): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (const reader = new Reader(bytes); !reader.done; ) parts.push(reader.bytes());
  return parts;
}
