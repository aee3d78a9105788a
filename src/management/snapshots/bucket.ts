/** A cluster's scheduled snapshots in R2. */

import { Buffer } from 'node:buffer';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { badRequest, notFound } from '../../machinery/status/status.ts';
import { isolateMemory } from '../../util/memory-budget.ts';
import type { TransferMeter } from '../usage/transfers.ts';
import { decrypted } from './envelope.ts';
import { SnapshotError } from './format.ts';

/** R2 needs parts of equal size, and at least this large. */
const PART_BYTES = 5 << 20;
const NAME = /^\d{8}T\d{9}Z-\d+$/;
const SUFFIX = '.snapshot';

export interface ScheduledSnapshot {
  name: string;
  /** In the bucket. */
  key: string;
  time: string;
  revision: number;
  sizeBytes: number;
}

export type ClusterId = Pick<ClusterObject['metadata'], 'name' | 'uid'>;

export const snapshotName = (time: Date, revision: number): string =>
  `${time.toISOString().replace(/[-:.]/g, '')}-${revision}`;

export class SnapshotBucket {
  readonly #bucket: R2Bucket;
  readonly #deployment: Deployment;
  readonly #prefix: string;
  readonly #meter: TransferMeter | undefined;

  constructor(
    { deployment, cluster }: { deployment: Deployment; cluster: { metadata: ClusterId } },
    meter?: TransferMeter,
  ) {
    const bucket = deployment.env.SNAPSHOTS;
    if (bucket === undefined)
      throw badRequest('scheduled snapshots need an R2 bucket: add the binding SNAPSHOTS to wrangler.toml and deploy');
    this.#bucket = bucket;
    this.#meter = meter;
    this.#deployment = deployment;
    // Unlike the tenant uid of `default`, the object's uid differs in a new deployment that reuses the bucket.
    this.#prefix = `${cluster.metadata.name}/${cluster.metadata.uid}/`;
  }

  /** Oldest first. */
  async list(): Promise<ScheduledSnapshot[]> {
    const found: ScheduledSnapshot[] = [];
    for (let cursor = ''; ;) {
      const page = await this.#bucket.list({ prefix: this.#prefix, ...(cursor && { cursor }) });
      for (const { key, uploaded, size } of page.objects) {
        const name = key.slice(this.#prefix.length, -SUFFIX.length);
        if (NAME.test(name))
          found.push({
            name,
            key,
            time: uploaded.toISOString(),
            revision: Number(name.split('-')[1]),
            sizeBytes: size,
          });
      }
      if (!page.truncated) return found;
      cursor = page.cursor;
    }
  }

  /** The plain file. Throws 404. */
  async open(name: string): Promise<AsyncGenerator<Uint8Array, void>> {
    const { env, system } = this.#deployment;
    const retired = (await system.settings())?.retiredRootKeys ?? [];
    const body = NAME.test(name) ? (await this.#bucket.get(this.#prefix + name + SUFFIX))?.body : undefined;
    if (body === undefined) throw notFound({ group: '', name: 'snapshot' }, name);
    return decrypted(this.#meter?.file(body) ?? body, (kind) => {
      if (kind !== 'root-key') throw new SnapshotError('the snapshot is not encrypted with a root key');
      return [env.GUNWALE_ROOT_KEY, ...retired].join();
    });
  }

  async remove(snapshots: ScheduledSnapshot[]): Promise<void> {
    for (const { key } of snapshots) await this.#bucket.delete(key);
  }

  /** Yields between parts. The object appears only when it is complete. */
  async *write(name: string, chunks: AsyncIterator<Uint8Array, void>): AsyncGenerator<void, void> {
    const upload = await this.#bucket.createMultipartUpload(this.#prefix + name + SUFFIX);
    const parts: R2UploadedPart[] = [];
    const pending: Uint8Array[] = [];
    const sendPart = async (): Promise<void> => {
      const part = await nextPart(chunks, pending);
      this.#meter?.add({ bytes: part.length });
      parts.push(await upload.uploadPart(parts.length + 1, part));
    };
    try {
      do {
        const memory = await isolateMemory.reserve(2 * PART_BYTES, { kind: 'upload' });
        await sendPart().finally(memory.release);
        if (pending.length > 0) yield;
      } while (pending.length > 0);
      await upload.complete(parts);
    } catch (error) {
      // R2 also removes an incomplete upload by itself, after seven days.
      await upload.abort().catch(() => undefined);
      throw error;
    }
  }
}

/** Leaves the start of the following part in `pending`, if there is one. */
async function nextPart(chunks: AsyncIterator<Uint8Array, void>, pending: Uint8Array[]): Promise<Uint8Array> {
  for (let size = pending[0]?.length ?? 0; size <= PART_BYTES;) {
    const { done, value } = await chunks.next();
    if (done) break;
    pending.push(value);
    size += value.length;
  }
  const bytes = Buffer.concat(pending.splice(0));
  if (bytes.length > PART_BYTES) pending.push(new Uint8Array(bytes.subarray(PART_BYTES)));
  return bytes.subarray(0, PART_BYTES);
}
