/** The API in this process, over the layers that share lists and watches. It needs a global `IdentityTransformStream`. */
import { setImmediate as turn } from 'node:timers/promises';
import { Feeds } from '../../../src/keyspace/layers/feeds.ts';
import { ListMemory, SharedLists } from '../../../src/keyspace/layers/shared-lists.ts';
import { SharedWatches } from '../../../src/keyspace/layers/shared-watches.ts';
import { realTime } from '../../../src/keyspace/layers/write-queue.ts';
import { RUNTIME } from '../../../src/keyspace/shared/dependencies.ts';
import { partsOf, wrap } from '../../../src/keyspace/shared/view.ts';
import type { WatchStream } from '../../../src/protocol/keyspace.ts';
import { type TestApp, testApp } from '../../support/app.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import { storeOf, viewOf } from '../../support/view.ts';
import type { Target } from './target.ts';

const MS_PER_TURN = 20;

async function pause(ms: number): Promise<void> {
  for (let left = ms; left >= 0; left -= MS_PER_TURN) await turn();
}

/** As `testApp`, whose watches share nothing. `loseStreams` ends every stream from the storage. */
export async function sharingApp(
  namespaces: string[],
  settings: object = {},
): Promise<TestApp & { loseStreams(): void }> {
  const keyspace = memoryKeyspace();
  const streams: WatchStream[] = [];
  const records = wrap(keyspace, {
    async watch(request, signal) {
      const stream = await keyspace.watch(request, signal);
      streams.push(stream);
      return stream;
    },
  });
  const lists = wrap(records, new SharedLists(records, new ListMemory(), { ...realTime, keep: () => undefined }));
  const watches = wrap(lists, new SharedWatches(records, lists, new Feeds(), { ...RUNTIME, sleep: pause }));
  const store = storeOf({ ...partsOf(keyspace), records: watches });
  const app = await testApp(namespaces, undefined, settings, { keyspace: () => viewOf(store) });
  const loseStreams = (): void => {
    for (const stream of streams.splice(0)) stream.close();
  };
  return { ...app, keyspace, loseStreams };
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
