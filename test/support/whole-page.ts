import { type ListQuery, type Page, PageReader } from '../../durable-objects/keyspace/list.ts';
import type { StateMachine } from '../../durable-objects/keyspace/state.ts';
import { decodeRecord } from '../../src/protocol/storage/records.ts';

const ALL: ListQuery = {
  prefix: '/',
  after: undefined,
  limit: 0,
  revision: undefined,
  selector: undefined,
  term: undefined,
  keysOnly: false,
};

/** Runs all steps of a page. `between` stands for what a replica does while the list yields. */
export function wholePage(state: StateMachine, query: Partial<ListQuery>, between?: () => void): Page {
  const reader = new PageReader(state, { ...ALL, ...query });
  for (const _ of reader.select()) between?.();
  return reader.load();
}

export function liveKeys(state: StateMachine): { key: string; revision: number }[] {
  const records = wholePage(state, { keysOnly: true }).records.map(decodeRecord);
  return records.map(({ key, modRevision }) => ({ key, revision: modRevision }));
}
