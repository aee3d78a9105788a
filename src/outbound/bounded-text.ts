import { isolateMemory } from '../util/memory-budget.ts';
import { type Outbound, OutboundError, type OutboundRequest } from './types.ts';

const MAX_BYTES = 8 << 20;
/** Smaller responses are bounded by the limit on requests in progress. */
const UNCOUNTED_BYTES = 64 << 10;

async function readText(request: OutboundRequest, { body }: Response): Promise<string> {
  const [decoder, memory] = [new TextDecoder(), isolateMemory.charge(0)];
  let [text, bytes] = ['', 0];
  try {
    for await (const chunk of body ?? []) {
      bytes += chunk.length;
      if (bytes > MAX_BYTES) throw new OutboundError(request, `the response is larger than ${MAX_BYTES} bytes`);
      text += decoder.decode(chunk, { stream: true });
      if (bytes <= UNCOUNTED_BYTES) continue;
      memory.resize(bytes);
      if (isolateMemory.usage.reserved > isolateMemory.limit)
        throw new OutboundError(request, 'the server has no memory left for the response');
    }
    return text + decoder.decode();
  } finally {
    memory.release();
  }
}

/** Limits `text()` of the responses, so that a tenant's webhook cannot fill a shared isolate. Streams stay unlimited. */
export const withBoundedText =
  (outbound: Outbound): Outbound =>
  async (request) => {
    const response = await outbound(request);
    return Object.defineProperty(response, 'text', { value: () => readText(request, response) });
  };
