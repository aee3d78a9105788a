/** Checks that write, watch and delete ConfigMaps. */
import { createInterface } from 'node:readline';
import { hasStatus } from '../shared/client.ts';
import { retry } from '../shared/retry.ts';
import type { Check, Created } from './session.ts';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const WATCH_EVENTS = 3;
const BUFFERED = 'a watch event did not arrive: turn off response buffering and compression rules for this host';

const pathOf = ({ metadata }: Created): string => `${CONFIG_MAPS}/${metadata.name}`;

/** Reads twice, so that a cache in front of the Worker shows. */
export const writeAndRead: Check = async (session) => {
  const { client } = session;
  const created = await session.create(CONFIG_MAPS, 'write', { data: { value: 'first' } });
  const read = async (expected: string): Promise<void> => {
    const { data } = await client.json<{ data?: { value: string } }>('GET', pathOf(created));
    if (data?.value !== expected)
      throw new Error('a read missed an acknowledged write: remove any cache rule for this host');
  };
  await read('first');
  const started = Date.now();
  await client.text('PUT', pathOf(created), { ...created, data: { value: 'second' } });
  const written = Date.now();
  await read('second');
  return `write ${written - started} ms, read ${Date.now() - written} ms`;
};

/** Each write waits for the previous event, so no buffer can fill up and flush. */
export const unbufferedWatch: Check = async (session) => {
  const { client } = session;
  let object = await session.create(CONFIG_MAPS, 'watch');
  const { name, resourceVersion } = object.metadata;
  const query = new URLSearchParams({ watch: 'true', fieldSelector: `metadata.name=${name}`, resourceVersion });
  const stream = await client.stream('GET', `${CONFIG_MAPS}?${query}`).catch((error: Error) => {
    throw new Error(`the watch did not start, perhaps because of response buffering (${error.message})`);
  });
  const lines = createInterface({ input: stream })
    .on('error', () => {})
    [Symbol.asyncIterator]();
  try {
    for (let step = 0; step < WATCH_EVENTS; step++) {
      object = await client.json('PUT', pathOf(object), { ...object, data: { step: String(step) } });
      const line = (await lines.next().catch(() => undefined))?.value;
      if (!line) throw new Error(BUFFERED);
      if ((JSON.parse(line) as { object: Created }).object.metadata.resourceVersion !== object.metadata.resourceVersion)
        throw new Error(`the watch sent an unexpected event: ${line.slice(0, 200)}`);
    }
  } finally {
    stream.destroy();
  }
  return `${WATCH_EVENTS} events arrived one by one`;
};

export const controlLoops: Check = async (session) => {
  const { client, timeoutMs } = session;
  const owner = await session.create(CONFIG_MAPS, 'owner');
  const { name, uid } = owner.metadata;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name, uid }];
  const dependent = await session.create(CONFIG_MAPS, 'dependent', {}, { ownerReferences });
  await client.text('DELETE', pathOf(owner));
  return retry(timeoutMs, async () => {
    try {
      await client.text('GET', pathOf(dependent));
    } catch (error) {
      if (hasStatus(error, 404)) return 'the garbage collector deleted a dependent';
      throw error;
    }
    throw new Error("no garbage collector deleted a dependent: check --control-loops and the Worker's logs");
  });
};
