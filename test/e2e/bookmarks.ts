/** What an informer on a quiet custom resource needs. Runs against a cluster that keeps a few seconds of history. */
import { expect } from 'vitest';
import { type Api, type Event, until } from './api.ts';
import { configMap, gizmoDefinition, gizmosOf } from './fixtures.ts';

const GIZMOS = gizmosOf('default');
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

const revisionOf = ({ object }: Event): number => Number(object.metadata.resourceVersion);
const watchFrom = (api: Api, revision: number, query: string): ReturnType<Api['watch']> =>
  api.watch(`${GIZMOS}?allowWatchBookmarks=true&resourceVersion=${revision}&${query}`);

/** Three watches that end by themselves, two of which share a stream, while only ConfigMaps are written. */
async function lastBookmarks(api: Api, query: string): Promise<{ from: number; written: number; last: Event[] }> {
  const from = Number((await api.get(GIZMOS)).json.metadata.resourceVersion);
  const watches = await Promise.all([query, query, `${query}&labelSelector=a`].map((q) => watchFrom(api, from, q)));
  let written = 0;
  for (let i = 0; i < 5; i++) {
    const { json } = await api.post(CONFIG_MAPS, configMap('', {}, { generateName: 'other-' }));
    written = Number(json.metadata.resourceVersion);
  }
  const ended = await Promise.all(watches.map((watch) => watch.ended));
  return { from, written, last: ended.flatMap((events) => events.slice(-1)) };
}

/** `query` makes a watch end after some seconds. A machine too busy to finish the writes in that time gets another round. */
export async function expectBookmarksToAdvance(api: Api, query: string): Promise<void> {
  await api.define(gizmoDefinition);
  let round = await lastBookmarks(api, query);
  const advanced = (): Event[] =>
    round.last.filter((event) => event.type === 'BOOKMARK' && revisionOf(event) >= round.written);
  for (let tries = 1; tries < 3 && advanced().length < 3; tries++) round = await lastBookmarks(api, query);
  expect(advanced()).toHaveLength(3);

  const resumed = async (revision: number): Promise<unknown[]> => {
    const events = await (await watchFrom(api, revision, 'timeoutSeconds=1')).ended;
    return events.map(({ type, object }) => object.code ?? type);
  };
  await until(async () => (await resumed(round.from)).includes(410), 'compaction');
  expect(await resumed(revisionOf(round.last[0]!))).toEqual([]);
}
