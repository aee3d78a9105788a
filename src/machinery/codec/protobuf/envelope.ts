/** What Kubernetes puts around a protobuf message. */
import type { Writer } from './wire.ts';

export const MAGIC: Uint8Array = Uint8Array.of(0x6b, 0x38, 0x73, 0x00);

/** `k8s\0` and a runtime.Unknown. `omitted`: bytes at the end of the message that the caller sends separately. */
export function writeEnvelope(
  writer: Writer,
  groupVersion: string,
  kind: string,
  content: () => void,
  omitted = 0,
): void {
  writer.string(4, '');
  writer.string(3, '');
  const raw = writer.mark();
  content();
  writer.message(2, raw - omitted);
  const typeMeta = writer.mark();
  writer.string(2, kind);
  writer.string(1, groupVersion);
  writer.message(1, typeMeta);
  writer.prefix(MAGIC);
}

/** Four bytes of length and a metav1.WatchEvent. */
export function writeWatchFrame(writer: Writer, type: string, envelope: () => void): void {
  const mark = writer.mark();
  envelope();
  writer.message(1, mark);
  writer.message(2, mark);
  writer.string(1, type);
  const length = writer.mark() - mark;
  writer.prefix(Uint8Array.of(length >>> 24, length >>> 16, length >>> 8, length));
}
