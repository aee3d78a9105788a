/**
 * An isolate's watches share a socket that the first of their requests has dialled. Gunwale assumes that this request can
 * serve the others until one of them has taken over, up to 25 s after its own client has left.
 */
import { sleep } from '../../../util/delay.ts';
import { HEARTBEAT_MS } from '../../../util/heartbeat.ts';
import { unexpectedEvent, Watch } from './connections.ts';
import { CONFIG_MAPS, type LongCheck, seconds, type TemporaryCluster } from './temporary-cluster.ts';

/** A client cannot choose its isolate or replica, so several of each kind make it likely that two meet. */
const WATCHES = 8;
const HANDOVER_MS = 25_000;
const PAUSE_MS = 2_500;
/** The first watches end this long before the others' heartbeat. That is too soon to take over, so the handover takes longest. */
const BEFORE_HEARTBEAT_MS = 3_500;
/** If the socket ended with its request, events would stop until that handover. */
const MAX_DELAY_MS = 5_000;
const ASSUMPTION = 'a socket after its request';

export const openSharedSocket: LongCheck = async (cluster) => {
  const [first, later]: [Watch[], Watch[]] = [[], []];
  const close = (): void => {
    for (const watch of [...first, ...later]) watch.close();
  };
  try {
    for (const [name, watches] of Object.entries({ first, later })) {
      const object = await cluster.createConfigMap(name);
      // Equal watches would share one stream.
      while (watches.length < WATCHES)
        watches.push(await Watch.overHttp(cluster, CONFIG_MAPS, object, 'gzip', `!absent-${watches.length}`));
    }
  } catch (error) {
    close();
    throw error;
  }
  const openedAt = performance.now();
  return async () => {
    try {
      await sleep(HEARTBEAT_MS - ((performance.now() - openedAt + BEFORE_HEARTBEAT_MS) % HEARTBEAT_MS));
      await closeAfterEvent(cluster, first);
      return await followHandover(cluster, later);
    } finally {
      close();
    }
  };
};

/** An isolate's clock advances only with I/O. Without the event, it would date the end too early, and hand over too soon. */
async function closeAfterEvent(cluster: TemporaryCluster, watches: Watch[]): Promise<void> {
  const resourceVersion = await cluster.changeConfigMap('first', 'closing');
  await Promise.all(watches.map((watch) => watch.expectChange(resourceVersion)));
  for (const watch of watches) watch.close();
}

async function followHandover(cluster: TemporaryCluster, watches: Watch[]): Promise<string> {
  let slowestMs = 0;
  for (const end = performance.now() + HANDOVER_MS; performance.now() < end;) {
    const early = await watches[0]!.next(PAUSE_MS);
    if (early !== undefined) throw unexpectedEvent(early);
    const resourceVersion = await cluster.changeConfigMap('later', String(performance.now()));
    const writtenAt = performance.now();
    await Promise.all(watches.map((watch) => watch.expectChange(resourceVersion))).catch((error: unknown) => {
      cluster.observe(ASSUMPTION, 'keeps serving', 'an event did not arrive');
      throw error;
    });
    slowestMs = Math.max(slowestMs, performance.now() - writtenAt);
  }
  cluster.observe(ASSUMPTION, 'keeps serving', `events within ${seconds(slowestMs)}`);
  if (slowestMs > MAX_DELAY_MS)
    throw new Error(
      `after other watches had ended, an event took ${seconds(slowestMs)}: the runtime ends shared sockets early`,
    );
  return `events arrived within ${seconds(slowestMs)} for ${seconds(HANDOVER_MS)} after the first watches had ended`;
}
