/** The calls of R2 that scheduled snapshots make, over a map from keys to files. */
export function bucketOver(files: Map<string, Buffer>): R2Bucket {
  return {
    list: async ({ prefix }: { prefix: string }) => ({
      objects: [...files]
        .filter(([key]) => key.startsWith(prefix))
        .map(([key, { length }]) => ({ key, size: length, uploaded: new Date() })),
    }),
    get: async (key: string) => (files.has(key) ? new Response(files.get(key)) : null),
    delete: async (key: string) => files.delete(key),
    createMultipartUpload: async (key: string) => ({
      uploadPart: async (_: number, part: Buffer) => part,
      complete: async (parts: Buffer[]) => files.set(key, Buffer.concat(parts)),
    }),
  } as unknown as R2Bucket;
}
