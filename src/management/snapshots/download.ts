/** Subresources `snapshot` (a new or a scheduled snapshot, as a plain file) and `snapshots` (the scheduled ones). */

import { Buffer } from 'node:buffer';
import { respondJson } from '../../apiserver/context/json-body.ts';
import { endsOnce } from '../../apiserver/request/ends-once.ts';
import { firstUidOf } from '../../apiserver/tenants/cluster-resource.ts';
import { isolateMemory } from '../../util/memory-budget.ts';
import type { Subresource } from '../operations.ts';
import { admitOperation } from '../quotas/operations.ts';
import { TransferMeter } from '../usage/transfers.ts';
import { SnapshotBucket } from './bucket.ts';
import { ObjectReader, snapshotChunks } from './reader.ts';

const WRITE_BYTES = 64 << 10;
/** A client that reads nothing for this long loses its download when other requests need the memory. */
const STALL_MS = 10_000;
const HEADERS = { 'content-type': 'application/jsonl', 'cache-control': 'no-store, no-transform' };

type Source = AsyncGenerator<Uint8Array, void>;

/** The status line has left by the time of an error, so an error line takes the trailer's place. */
function streamOf(source: Source, signal: AbortSignal): ReadableStream<Uint8Array> {
  const memory = isolateMemory.charge(0, 'page');
  const release = endsOnce(signal, memory.release);
  /** Undefined once its memory was reclaimed. */
  let unsent: Uint8Array | undefined = new Uint8Array();
  let endStall: (() => void) | undefined;
  const reclaim = (): void => {
    unsent = undefined;
  };
  const next = async (): Promise<Uint8Array | undefined> => {
    endStall?.();
    if (unsent === undefined) throw new Error('the client stalled while the server was short of memory');
    while (unsent.length === 0) {
      memory.resize(0);
      const { done, value } = await source.next();
      if (done) return undefined;
      unsent = value;
      memory.resize(value.length);
    }
    const bytes = new Uint8Array(unsent.subarray(0, WRITE_BYTES));
    unsent = unsent.length > WRITE_BYTES ? unsent.subarray(WRITE_BYTES) : new Uint8Array();
    endStall = memory.stalled(reclaim, STALL_MS);
    return bytes;
  };
  return new ReadableStream({
    async pull(controller) {
      const bytes = await next().catch(({ message }: Error) =>
        controller.enqueue(Buffer.from(`\n${JSON.stringify({ error: message })}\n`)),
      );
      if (bytes) return controller.enqueue(bytes);
      release();
      controller.close();
    },
    async cancel() {
      release();
      await source.return();
    },
  });
}

export const snapshotResponse = (source: Source, signal: AbortSignal, headers: Record<string, string> = {}): Response =>
  new Response(streamOf(source, signal), { headers: { ...HEADERS, ...headers } });

async function* flushing(source: Source, meter: TransferMeter): Source {
  try {
    yield* source;
  } finally {
    meter.flush();
  }
}

export const snapshot: Subresource = {
  async GET(request) {
    const { tenant, deployment, url, cluster } = request;
    const { signal } = request.request;
    const name = url.searchParams.get('scheduled');
    await admitOperation(request, 'download');
    const meter = new TransferMeter(request);
    const source =
      name === null
        ? snapshotChunks(
            await ObjectReader.open(meter.over(tenant), deployment),
            deployment.now(),
            signal,
            firstUidOf(cluster),
          )
        : await new SnapshotBucket(request, meter).open(name);
    return snapshotResponse(flushing(source, meter), signal);
  },
};

export const snapshots: Subresource = {
  GET: async (request) => respondJson({ items: await new SnapshotBucket(request).list() }),
};
