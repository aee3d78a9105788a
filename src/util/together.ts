/** Waits for all independent parts, and then throws the first error. In a controller's run, the parts must not pause. */
export async function together<T extends readonly unknown[]>(...parts: T): Promise<{ [K in keyof T]: Awaited<T[K]> }> {
  await Promise.allSettled(parts);
  return Promise.all(parts);
}
