/** Reads a watch of the Kubernetes API. */
import { createInterface } from 'node:readline';
import type { Client } from './client.ts';

export interface WatchEvent<T> {
  type: 'ADDED' | 'MODIFIED' | 'DELETED';
  object: T;
}

/** The server has ended the watch with an ERROR event, usually because its revision is too old. */
export class WatchError extends Error {}

/** Yields the events of `path` until the server ends the response. */
export async function* watchEvents<T>(
  client: Client,
  path: string,
  signal?: AbortSignal,
): AsyncGenerator<WatchEvent<T>> {
  const { body } = await client.transfer('GET', path, signal && { signal });
  try {
    for await (const line of createInterface({ input: body })) {
      if (line.trim() === '') continue;
      const event = JSON.parse(line) as WatchEvent<T> | { type: 'ERROR'; object: { message?: string } };
      if (event.type === 'ERROR') throw new WatchError(event.object.message);
      yield event;
    }
  } finally {
    body.destroy();
  }
}
