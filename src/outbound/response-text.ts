/** A tenant chooses its peers, so their responses are read only up to a limit. */

async function read({ body }: Response, maxBytes: number): Promise<{ text: string; complete: boolean }> {
  const decoder = new TextDecoder();
  let text = '';
  let room = maxBytes;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    text += decoder.decode(chunk.subarray(0, room), { stream: true });
    room -= chunk.length;
    if (room < 0) return { text, complete: false };
  }
  return { text: text + decoder.decode(), complete: true };
}

/** The start of a body. The rest is cancelled. */
export const textStart = async (response: Response, maxBytes: number): Promise<string> =>
  (await read(response, maxBytes)).text;

/** A whole body; undefined if it is longer. */
export async function boundedText(response: Response, maxBytes: number): Promise<string | undefined> {
  const { text, complete } = await read(response, maxBytes);
  return complete ? text : undefined;
}
