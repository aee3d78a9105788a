/** A tenant chooses its peers, so their responses are read only up to a limit, and count against the memory budget. */
import { isolateMemory, MemoryExhaustedError } from '../../util/memory-budget.ts';
import { MemoryShare } from '../../util/memory-share.ts';

/** Smaller responses are bounded by the limit on requests in progress. */
const UNCOUNTED_BYTES = 16 << 10;
/** What a tenant may be receiving beside the response that is read. */
const TENANT_BYTES = 8 << 20;

async function read(
  { body }: Response,
  maxBytes: number,
  signal?: AbortSignal,
): Promise<{ text: string; complete: boolean }> {
  const decoder = new TextDecoder();
  const memory = isolateMemory.charge(0, 'upload', signal);
  let [text, bytes] = ['', 0];
  try {
    for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
      text += decoder.decode(chunk.subarray(0, maxBytes - bytes), { stream: true });
      bytes += chunk.length;
      if (bytes > maxBytes) return { text, complete: false };
      if (bytes <= UNCOUNTED_BYTES) continue;
      memory.resize(bytes);
      const others = (MemoryShare.of(signal)?.held('upload') ?? 0) - bytes;
      if (others > TENANT_BYTES || isolateMemory.usage.reserved - bytes > isolateMemory.limit)
        throw new MemoryExhaustedError();
    }
    return { text: text + decoder.decode(), complete: true };
  } finally {
    memory.release();
  }
}

/** The start of a body. The rest is cancelled. */
export const textStart = async (response: Response, maxBytes: number): Promise<string> =>
  (await read(response, maxBytes)).text;

/** A whole body; undefined if it is longer. `signal` is that of the client's request. Throws MemoryExhaustedError. */
export async function boundedText(
  response: Response,
  maxBytes: number,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const { text, complete } = await read(response, maxBytes, signal);
  return complete ? text : undefined;
}
