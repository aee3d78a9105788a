/** Checks what the edge does to a response that has no padding. */
import { finished } from 'node:stream/promises';
import { EDGE_PROBE_PATH, IDLE_LIMIT_MS } from '../../../protocol/edge.ts';
import { Client, type Transfer } from '../../shared/client.ts';
import { Watch } from './connections.ts';
import { onEdge, workerOf } from './edge.ts';
import { CONFIG_MAPS, type FullCheck, type LongCheck, seconds, type TemporaryCluster } from './temporary-cluster.ts';

const HOLD_MS = 3_000;
/** The assumed limit is an estimate. */
const LEAST_IDLE_MS = 0.8 * IDLE_LIMIT_MS;

function openSilent(cluster: TemporaryCluster, query: string): Promise<Transfer> {
  const client = new Client(workerOf(cluster).target, cluster.lifetimeSeconds * 1000);
  return client.transfer('GET', `${EDGE_PROBE_PATH}?${query}`, { signal: cluster.options.signal });
}

/** Gunwale works whether or not the edge holds headers, as long as a single byte releases them. */
export const firstByte: FullCheck = onEdge(async (cluster) => {
  const isHeld = async (query: string): Promise<boolean> => {
    const { body } = await openSilent(cluster, `silenceMs=${HOLD_MS}${query}`);
    const headersAt = performance.now();
    await finished(body.resume());
    return performance.now() - headersAt < HOLD_MS / 3;
  };
  const [withoutByte, withByte] = await Promise.all([isHeld(''), isHeld('&firstByte')]);
  const observed = withByte ? 'with the end of the body' : withoutByte ? 'with the first byte' : 'at once';
  cluster.observe("a response's headers arrive", 'with the first byte', observed);
  if (withByte)
    throw new Error(
      'the first byte of a response is held back: turn off response buffering for this host, also in any proxy',
    );
  const object = await cluster.createConfigMap('first-byte');
  for (const encoding of ['gzip', 'identity']) (await Watch.overHttp(cluster, CONFIG_MAPS, object, encoding)).close();
  return 'a quiet watch began at once, with gzip and without';
});

/** The limit matters for what cannot be padded: WebSockets, and the streams of proxies and Ingresses. */
export const openIdleLimit: LongCheck = async (cluster) => {
  const { silenceMs } = cluster.options;
  const skip = await onEdge(async () => undefined)(cluster);
  if (skip !== undefined) return async () => skip;
  const cutAfter = timeUntilCut(cluster);
  // It is awaited later, and an interruption rejects it.
  cutAfter.catch(() => undefined);
  return async () => {
    const ms = await cutAfter;
    cluster.observe(
      'idle limit',
      seconds(IDLE_LIMIT_MS),
      ms === undefined ? `above ${seconds(silenceMs)}` : seconds(ms),
    );
    if (ms === undefined && silenceMs < IDLE_LIMIT_MS) return { skipped: '--silence is below the assumed limit' };
    if (ms === undefined) return `a response without padding outlasted ${seconds(silenceMs)} of silence`;
    const cut = `a response without padding was ended after ${seconds(ms)} of silence`;
    if (ms >= LEAST_IDLE_MS) return cut;
    throw new Error(
      `${cut}, and so will quiet WebSockets be: look for an idle timeout in the zone or in a proxy on the way`,
    );
  };
};

/** Undefined if the response was complete. */
async function timeUntilCut(cluster: TemporaryCluster): Promise<number | undefined> {
  const { silenceMs, signal } = cluster.options;
  const { body } = await openSilent(cluster, `silenceMs=${silenceMs}&firstByte`);
  const started = performance.now();
  let bytes = 0;
  body.on('data', (chunk: Buffer) => (bytes += chunk.length));
  // A proxy may also end it in good order, so the last byte decides.
  await finished(body).catch(() => signal.throwIfAborted());
  return bytes < 2 ? performance.now() - started : undefined;
}
