/** The two ways in which an image archive reaches nodes. Each resolves with the names of its images. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { json, text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { UsageError } from '../../local/usage.ts';
import { IMAGE_PORT } from '../container-node/protocol.ts';
import type { Client } from '../shared/client.ts';
import { type Engine, EngineError, linesOf } from './engine.ts';

/** Well below the size of a request that Cloudflare accepts. */
const PART_BYTES = 16 << 20;

export interface Archive {
  bytes: AsyncIterable<Buffer>;
  isGzip: boolean;
}

/** The receiver's response: `images`, or the `message` of a Status. */
interface Outcome {
  images?: string[];
  message?: string;
}

/** Only the last part is shorter than {@link PART_BYTES}, and it may be empty. */
async function* partsOf(bytes: AsyncIterable<Buffer>): AsyncGenerator<{ body: Buffer; isLast: boolean }> {
  let [chunks, size]: [Buffer[], number] = [[], 0];
  for await (const chunk of bytes) {
    chunks.push(chunk);
    size += chunk.length;
    if (size < PART_BYTES) continue;
    yield { body: Buffer.concat(chunks), isLast: false };
    [chunks, size] = [[], 0];
  }
  yield { body: Buffer.concat(chunks), isLast: true };
}

/** Through the API and each node's tunnel, which works wherever the host is. */
export async function uploadThroughApi(client: Client, nodes: readonly string[], archive: Archive): Promise<string[]> {
  const id = randomUUID();
  const gzip = createGzip({ level: 1, chunkSize: 1 << 20 });
  // An error reaches the loop below through the stream.
  if (!archive.isGzip) pipeline(archive.bytes, gzip).catch(() => undefined);
  let [offset, outcome]: [number, Outcome] = [0, {}];
  for await (const { body, isLast } of partsOf(archive.isGzip ? archive.bytes : gzip)) {
    const query = `gzip=true&offset=${offset}${isLast ? '&last=true' : ''}`;
    const send = async (node: string): Promise<void> => {
      const path = `/api/v1/nodes/${node}:${IMAGE_PORT}/proxy/images/${id}?${query}`;
      outcome = (await json((await client.transfer('PUT', path, { body })).body)) as Outcome;
    };
    await Promise.all(nodes.map(send));
    offset += body.length;
  }
  return outcome.images ?? [];
}

/** Straight into containers on this machine, which is many times faster. */
export async function uploadThroughEngine(
  engine: Engine,
  containers: readonly string[],
  archive: Archive,
): Promise<string[]> {
  const url = `http://127.0.0.1:${IMAGE_PORT}/images/${randomUUID()}?offset=0&last=true${archive.isGzip ? '&gzip=true' : ''}`;
  const curl = ['curl', '--silent', '--show-error', '--noproxy', '*', '--header', 'Expect:', '--upload-file', '-', url];
  const source = Readable.from(archive.bytes, { objectMode: false }).setMaxListeners(0);
  const send = async (container: string): Promise<string[]> => {
    const child = engine.spawn(['exec', '--interactive', container, ...curl]);
    source.on('error', () => child.stdin.end()).pipe(child.stdin);
    const [output, errors, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
    if (source.errored) throw source.errored;
    if (code !== 0) throw new EngineError(linesOf(errors));
    const { images, message } = JSON.parse(output) as Outcome;
    if (images === undefined) throw new UsageError(message);
    return images;
  };
  try {
    return (await Promise.all(containers.map(send)))[0]!;
  } finally {
    source.destroy();
  }
}
