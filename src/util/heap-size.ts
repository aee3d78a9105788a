/** Sizes in V8 with pointer compression, as workerd builds it. */
const OBJECT_BYTES = 32;
const MEMBER_BYTES = 8;
const STRING_BYTES = 16;

/**
 * Estimates the memory that a tree of plain data keeps alive. A view counts its whole buffer, and a character one byte.
 * Does not recurse, since documents of other servers may nest to any depth.
 */
export function heapSize(root: unknown): number {
  let bytes = 0;
  for (const pending = [root]; pending.length > 0;) {
    const value = pending.pop();
    bytes += MEMBER_BYTES;
    if (typeof value === 'string') bytes += STRING_BYTES + value.length;
    if (typeof value !== 'object' || value === null) continue;
    bytes += OBJECT_BYTES;
    if (ArrayBuffer.isView(value)) bytes += value.buffer.byteLength;
    else if (Array.isArray(value)) for (const item of value) pending.push(item);
    else
      for (const key in value) {
        bytes += key.length;
        pending.push((value as Record<string, unknown>)[key]);
      }
  }
  return bytes;
}
