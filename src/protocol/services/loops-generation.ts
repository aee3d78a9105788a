/**
 * Which ControlLoops object runs a cluster's controllers. The record is policy, so every check of the policy revision also
 * fences the earlier generations.
 */

import type { Location } from '../groups/placement.ts';
import { parseJson, putJson } from '../storage/json-record.ts';
import { type Condition, type Keyspace, type Operation, PLAIN_META, type StoredRecord } from '../storage/keyspace.ts';

export const GENERATION_KEY = '/gunwale/settings/controllers';
/** On an API call of the controllers, and on their response to a notification. */
export const GENERATION_HEADER = 'gunwale-generation';

export interface Generation {
  /** 0 until the first replacement. Numbers may be skipped. */
  number: number;
  /** Of the leader that started it. */
  location?: Location | undefined;
  startedAt: number;
}

export const FIRST_GENERATION: Generation = { number: 0, startedAt: 0 };

/** Earlier releases parse it as a policy object, and ignore it for having no kind. */
export const putGeneration = (generation: Generation): Operation => ({
  ...putJson(GENERATION_KEY, generation),
  meta: { ...PLAIN_META, fields: { number: String(generation.number) } },
});

export const parseGeneration = (record: Pick<StoredRecord, 'value'> | undefined): Generation =>
  parseJson<Generation>(record) ?? FIRST_GENERATION;

export const readGeneration = async (keyspace: Keyspace): Promise<number> =>
  parseGeneration((await keyspace.get([GENERATION_KEY], { type: 'linearizable' })).records[0]).number;

export const inGeneration = (number: number): Condition =>
  number === 0
    ? { type: 'absent', key: GENERATION_KEY }
    : { type: 'field', key: GENERATION_KEY, field: 'number', value: String(number) };

export class ReplacedError extends Error {
  /** The generation in force. */
  readonly current: number;

  constructor(current: number) {
    super(`the controllers have moved to generation ${current}`);
    this.current = current;
  }
}
