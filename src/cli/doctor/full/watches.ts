/** Checks that watches pass Cloudflare's edge. */
import { unexpectedEvent, Watch, WatchEndedError } from './connections.ts';
import { CONFIG_MAPS, type FullCheck, type LongCheck, seconds, type TemporaryCluster } from './temporary-cluster.ts';

const EVENTS = 3;

export const webSocketWatch: FullCheck = async (cluster) => {
  const object = await cluster.createConfigMap('websocket');
  const watch = await Watch.overWebSocket(cluster, CONFIG_MAPS, object).catch((error: unknown) => {
    cluster.observe('WebSockets', 'on', 'none opened');
    throw error;
  });
  cluster.observe('WebSockets', 'on', 'on');
  try {
    for (let step = 0; step < EVENTS; step++)
      await watch.expectChange(await cluster.changeConfigMap('websocket', String(step)));
  } finally {
    watch.close();
  }
  return `${EVENTS} events arrived one by one`;
};

/** Each kind of padding gets a watch. They wait for the rest of the silence, and then expect an event. */
export const openSilentWatch: LongCheck = async (cluster) => {
  const object = await cluster.createConfigMap('silent');
  const watches: Watch[] = [];
  const close = (): void => {
    for (const watch of watches) watch.close();
  };
  try {
    for (const encoding of ['gzip', 'identity'])
      watches.push(await Watch.overHttp(cluster, CONFIG_MAPS, object, encoding));
  } catch (error) {
    close();
    throw error;
  }
  for (const watch of watches)
    watch.onEnd(() => {
      cluster.cutsSilentWatches = true;
    });
  return () => outlastSilence(cluster, watches).finally(close);
};

async function outlastSilence(cluster: TemporaryCluster, watches: Watch[]): Promise<string> {
  const observe = (observed: string): void => cluster.observe('a padded watch', 'stays open', observed);
  try {
    for (const watch of watches) {
      const early = await watch.next(cluster.options.silenceMs - watch.silentMs);
      if (early !== undefined) throw unexpectedEvent(early);
    }
    const silence = seconds(watches.at(-1)!.silentMs);
    const resourceVersion = await cluster.changeConfigMap('silent', 'changed');
    for (const watch of watches) await watch.expectChange(resourceVersion);
    observe(`open after ${silence}`);
    return `an event arrived after ${silence} without one, with gzip and without`;
  } catch (error) {
    if (!(error instanceof WatchEndedError)) throw error;
    observe('closed');
    throw new Error(`${error.message}: look for an idle timeout in the zone or in a proxy on the way`);
  }
}

/** For a check that needs a silent watch of its own, so that an idle timeout is reported once. */
export const unlessWatchesAreCut =
  (check: FullCheck): FullCheck =>
  (cluster) =>
    check(cluster).catch((error: unknown) => {
      if (!(error instanceof WatchEndedError && cluster.cutsSilentWatches)) throw error;
      return { skipped: `${error.message}, as was the silent watch` };
    });
