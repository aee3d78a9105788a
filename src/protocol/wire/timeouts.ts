/**
 * Multiplies the timeouts of a write of this size. With those of a small write, a large one would be sent again while the
 * replicas still work on it, which slows them down further.
 */
export const timeoutScaleFor = (bytes: number): number => 1 + Math.floor(bytes / 2 ** 20);
