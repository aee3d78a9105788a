/** `gunwale image load`: copies images to a cluster's container nodes. */

import { once } from 'node:events';
import { createReadStream, statSync } from 'node:fs';
import { UsageError } from '../../local/usage.ts';
import { at, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { CONTAINER_NODE_LABEL } from '../../machinery/meta/container-nodes.ts';
import { accessCluster } from '../cluster/access.ts';
import { say } from '../shared/output.ts';
import { type Engine, EngineError, findEngine, MACHINE_LABEL, tailOf } from './engine.ts';
import type { LoadFlags } from './flags.ts';
import { type Archive, uploadThroughApi, uploadThroughEngine } from './image-upload.ts';

/** A node unpacks the whole image before it answers the last part. */
const RESPONSE_MS = 600_000;
const CREDENTIAL_SECONDS = 3_600;

const isArchive = (source: string): boolean =>
  source === '-' || statSync(source, { throwIfNoEntry: false })?.isFile() === true;

async function* saved(engine: Engine, image: string): AsyncGenerator<Buffer> {
  const child = engine.spawn(['save', '--', image]);
  const [lines, closed] = [tailOf(child.stderr), once(child, 'close')];
  try {
    yield* child.stdout;
    const [code] = await closed;
    if (code !== 0)
      throw new UsageError(
        `${engine.name} cannot save it: ${new EngineError(lines).message}. Build or pull it first, or name an archive.`,
      );
  } finally {
    child.kill();
  }
}

/** Reads the first bytes, so that a source that fails at once is reported before anything is sent. */
async function opened(source: AsyncIterable<Buffer>): Promise<Archive> {
  const chunks = source[Symbol.asyncIterator]();
  const first = await chunks.next();
  if (first.done) throw new UsageError('it is empty.');
  async function* bytes(): AsyncGenerator<Buffer> {
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => chunks };
  }
  return { bytes: bytes(), isGzip: first.value[0] === 0x1f && first.value[1] === 0x8b };
}

/** The containers of the nodes, if this machine has them all. */
async function containersOf(engine: Engine, nodes: readonly KubeObject[]): Promise<string[] | undefined> {
  const find = async (node: KubeObject): Promise<string[]> => {
    const id = text(at(node, 'status', 'nodeInfo', 'machineID'));
    return /^[0-9a-f]{32}$/.test(id) ? engine.run(['ps', '--quiet', `--filter=label=${MACHINE_LABEL}=${id}`]) : [];
  };
  const containers = (await Promise.all(nodes.map(find))).flat();
  return containers.length === nodes.length ? containers : undefined;
}

export async function loadImages(sources: readonly string[], flags: LoadFlags): Promise<void> {
  const path = sources.find((source) => /^[./]|\.(tar|tgz|gz)$/.test(source) && !isArchive(source));
  if (path !== undefined) throw new UsageError(`There is no archive ${path}.`);
  const finding = findEngine(flags.nodeEngine).catch((error: unknown) => {
    if (!sources.every(isArchive)) throw error;
    return undefined;
  });
  // It is awaited below, where an error also revokes the credential.
  finding.catch(() => undefined);
  const { client, issued } = await accessCluster(flags, 'kubernetes-admin', RESPONSE_MS, CREDENTIAL_SECONDS);
  try {
    const { items } = await client.json<{ items: KubeObject[] }>(
      'GET',
      `/api/v1/nodes?labelSelector=${CONTAINER_NODE_LABEL}`,
    );
    const nodes = items.map(({ metadata }) => metadata.name!);
    if (nodes.length === 0)
      throw new UsageError(
        'The cluster has no container nodes. Give it some with --nodes, or name another with --cluster.',
      );
    const engine = await finding;
    const containers = engine && (await containersOf(engine, items));
    const upload = async (source: AsyncIterable<Buffer>): Promise<string[]> => {
      const archive = await opened(source);
      const images = await (containers
        ? uploadThroughEngine(engine, containers, archive)
        : uploadThroughApi(client, nodes, archive));
      if (images.length > 0) return images;
      throw new UsageError('it has no image with a name. Save it by its name and tag, not by its id.');
    };
    for (const source of sources) {
      const archive =
        source === '-' ? process.stdin : isArchive(source) ? createReadStream(source) : saved(engine!, source);
      const images = await upload(archive).catch(({ message }: Error) => {
        throw new UsageError(`${source} was not loaded: ${message}`);
      });
      for (const image of images) {
        process.stdout.write(`Loaded ${image} on ${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}.\n`);
        if (image.endsWith(':latest'))
          say('Warning: pods pull the tag "latest" anyway. Use another tag, or imagePullPolicy: IfNotPresent.');
      }
    }
  } finally {
    // It expires anyway.
    await issued?.revoke().catch(() => undefined);
  }
}
