/** Each cluster's next run, as a record in `system`. Keys sort by time, so finding what is due reads only the first few. */
import { type Keyspace, type Operation, PLAIN_META, type StoredRecord } from '../../../protocol/storage/keyspace.ts';

const PREFIX = '/gunwale/timers/';
const TIME_DIGITS = 16;
const FIRST_PAGE = 16;
const PAGE = 256;

export interface Timer {
  name: string;
  dueAt: number;
  /** Consecutive failed runs. */
  failures: number;
}

const termOf = (name: string): string => `timer:${name}`;

const keyOf = ({ dueAt, name, failures }: Timer): string =>
  `${PREFIX}${String(Math.ceil(dueAt)).padStart(TIME_DIGITS, '0')}/${name}/${failures}`;

function parse({ key }: StoredRecord): Timer {
  const [dueAt, name = '', failures] = key.slice(PREFIX.length).split('/');
  return { name, dueAt: Number(dueAt), failures: Number(failures) };
}

async function list(keyspace: Keyspace, scope: { limit: number; term?: string; after?: string }): Promise<Timer[]> {
  const page = await keyspace.list({ prefix: PREFIX, keysOnly: true, consistency: { type: 'linearizable' }, ...scope });
  return page.records.map(parse);
}

/** In order of time. Most callers stop within the first page. */
export async function* timersAfter(keyspace: Keyspace, last: Timer | undefined): AsyncGenerator<Timer> {
  for (let [previous, limit] = [last, FIRST_PAGE]; ; limit = PAGE) {
    const timers = await list(keyspace, { limit, ...(previous && { after: keyOf(previous) }) });
    yield* timers;
    if (timers.length < limit) return;
    previous = timers.at(-1);
  }
}

/** At most one, unless a waiting change was stored as a timer, or two instances of the controller overlapped. */
export const timersOf = (keyspace: Keyspace, name: string): Promise<Timer[]> =>
  list(keyspace, { limit: 0, term: termOf(name) });

/** The operations that make `next` the cluster's only timer. One that is never due is not stored. */
export function replaceTimers(current: Timer[], next: Timer): Operation[] {
  const keys = current.map(keyOf);
  const key = next.dueAt < Infinity ? keyOf(next) : undefined;
  const operations = keys.filter((old) => old !== key).map((old): Operation => ({ type: 'delete', key: old }));
  if (key !== undefined && !keys.includes(key))
    operations.push({ type: 'put', key, value: new Uint8Array(), meta: { ...PLAIN_META, terms: [termOf(next.name)] } });
  return operations;
}
