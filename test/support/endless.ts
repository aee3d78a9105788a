const CHUNK = new Uint8Array(64 * 1024).fill('x'.charCodeAt(0));
const MAX_CHUNKS = 1024;

/** A response that its reader must cancel. It fails after 64 MiB. */
export function endlessResponse(init?: ResponseInit): { response: Response; cancelled: () => boolean } {
  let [chunks, cancelled] = [0, false];
  const body = new ReadableStream({
    pull: (controller) => (++chunks > MAX_CHUNKS ? controller.error(new Error('read on')) : controller.enqueue(CHUNK)),
    cancel: () => {
      cancelled = true;
    },
  });
  return { response: new Response(body, init), cancelled: () => cancelled };
}
