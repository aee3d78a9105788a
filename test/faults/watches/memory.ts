/** The API in this process, over the layers that share lists and watches. It needs a global `IdentityTransformStream`. */
import { setImmediate as turn } from 'node:timers/promises';
import type { Outbound } from '../../../src/apiserver/outbound/index.ts';
import { Feeds } from '../../../src/keyspace/layers/feeds.ts';
import { ListMemory, SharedLists } from '../../../src/keyspace/layers/shared-lists.ts';
import { SharedWatches } from '../../../src/keyspace/layers/shared-watches.ts';
import { realTime } from '../../../src/keyspace/layers/write-queue.ts';
import { RUNTIME } from '../../../src/keyspace/shared/dependencies.ts';
import { partsOf, wrap } from '../../../src/keyspace/shared/view.ts';
import type { WatchEvent, WatchStream } from '../../../src/protocol/storage/keyspace.ts';
import { type TestApp, testApp } from '../../support/app.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import { storeOf, viewOf } from '../../support/view.ts';
import type { Target } from './target.ts';

const MS_PER_TURN = 20;

async function pause(ms: number): Promise<void> {
  for (let left = ms; left >= 0; left -= MS_PER_TURN) await turn();
}

/** As the replicas' client, returns all frames that have arrived as one batch. */
function batching(stream: WatchStream): WatchStream {
  let pending = stream.next();
  const next = async (): Promise<WatchEvent[] | undefined> => {
    const batch = await pending;
    while (batch !== undefined) {
      pending = stream.next();
      const arrived = await Promise.race([pending, undefined]);
      if (arrived === undefined) break;
      batch.push(...arrived);
    }
    return batch;
  };
  return { next, progress: () => stream.progress(), close: () => stream.close() };
}

/**
 * As `testApp`, whose watches share nothing. `loseStreams` ends the streams from storage whose prefix ends so, and
 * `stallStreams` makes them deliver nothing more.
 */
export async function sharingApp(
  namespaces: string[],
  settings: object = {},
  outbound?: Outbound,
): Promise<TestApp & { loseStreams(suffix?: string): void; stallStreams(suffix: string): void }> {
  const keyspace = memoryKeyspace();
  const streams: { prefix: string; stream: WatchStream }[] = [];
  const stalled: string[] = [];
  const records = wrap(keyspace, {
    async watch(request, signal) {
      const stream = await keyspace.watch(request, signal);
      streams.push({ prefix: request.prefix, stream });
      const isStalled = () => stalled.some((suffix) => request.prefix.endsWith(suffix));
      const batches = batching(stream);
      return {
        ...batches,
        next: () => batches.next().then((events) => (isStalled() ? new Promise(() => undefined) : events)),
      };
    },
    async list(request) {
      const page = await keyspace.list(request);
      return request.known === page.revision ? { ...page, records: [], unchanged: true } : page;
    },
  });
  const lists = wrap(records, new SharedLists(records, new ListMemory(), { ...realTime, keep: () => undefined }));
  const watches = wrap(lists, new SharedWatches(records, lists, new Feeds(), { ...RUNTIME, sleep: pause }));
  const store = storeOf({ ...partsOf(keyspace), records: watches });
  const app = await testApp(namespaces, outbound, settings, { keyspace: () => viewOf(store) });
  const loseStreams = (suffix = ''): void => {
    for (const { prefix, stream } of streams) if (prefix.endsWith(suffix)) stream.close();
  };
  // Node.js no longer aborts the signal of a request that it has collected.
  const requests: Request[] = [];
  const fetch = (request: Request): Promise<Response> => {
    requests.push(request);
    return app.fetch(request);
  };
  return { ...app, fetch, keyspace, loseStreams, stallStreams: (suffix) => void stalled.push(suffix) };
}

export async function memoryTarget(settings: object): Promise<Target> {
  const app = await sharingApp([], settings);
  return {
    fetch(path, { method = 'GET', headers, body, signal = null } = {}) {
      const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
      const content = body && { body: JSON.stringify(body), headers: { ...headers, 'content-type': type } };
      return app.fetch(new Request(`https://test${path}`, { method, headers: { ...headers }, signal, ...content }));
    },
    pause,
    faults: { 'the streams from storage are lost': async () => app.loseStreams() },
    stop: async () => app.loseStreams(),
  };
}
