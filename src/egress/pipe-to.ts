import { pipeline, type Readable, type Writable } from 'node:stream';

/** Pipes to a client that may have left: `pipeline` throws on a closed stream. A failure of either side ends both. */
export function pipeTo(source: Readable, client: Writable): void {
  if (client.destroyed) source.destroy();
  else pipeline(source, client, () => undefined);
}
