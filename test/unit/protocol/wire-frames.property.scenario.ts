// Frames between Workers and replicas. None of these formats is recursive. Raft frames: test/unit/durable-objects/raft/codec.test.ts.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LOOPS } from '../../../src/protocol/services/control-loops.ts';
import * as seats from '../../../src/protocol/services/seats.ts';
import * as commands from '../../../src/protocol/storage/commands.ts';
import type { Batch, RecordMeta, Selector } from '../../../src/protocol/storage/keyspace.ts';
import { encodeBody, metaOf, stampRecord } from '../../../src/protocol/storage/records.ts';
import { Reader } from '../../../src/protocol/wire/bytes.ts';
import * as messages from '../../../src/protocol/wire/messages.ts';
import * as watch from '../../../src/protocol/wire/watch.ts';
import { damagedBytes, valueOrCleanError } from '../../support/property.ts';

const key = '/a/é';
const value = Uint8Array.of(1, 2, 3);
const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 2 };
const meta: RecordMeta = { labels: { a: 'b' }, fields: { c: 'd' }, terms: ['e'], tag };
const record = stampRecord(encodeBody(key, meta, value), 1, 2);
const selector: Selector = { labels: [{ op: 'gt', key, value: 1 }], fields: [{ op: 'in', key, values: ['a'] }] };
const consistency = { type: 'exact', revision: 300 } as const;
const batch: Batch = { conditions: [{ type: 'absent', key }], operations: [{ type: 'put', key, value, meta }] };
const proposal = commands.encodeProposal(new Uint8Array(commands.PROPOSAL_ID_LENGTH), batch, 5);
const payload = (response: Uint8Array): Uint8Array => messages.decodeResponse(response).payload;

const FORMATS: [decode: (bytes: Uint8Array) => unknown, valid: Uint8Array][] = [
  [metaOf, record],
  [commands.decodeCommand, commands.encodeEntry(commands.KIND.batch, 1, proposal)],
  [messages.decodeResponse, messages.encodeFailure('compacted', 1, 9)],
  [messages.decodeGet, messages.encodeGet({ keys: [key], consistency })],
  [messages.decodeList, messages.encodeList({ prefix: key, selector, limit: 5, consistency })],
  [messages.decodeGetResponse, payload(messages.encodeGetResponse(1, 2, 3, [record, undefined]))],
  [
    messages.decodeListResponse,
    payload(messages.encodeListResponse(1, 2, 3, { records: [record], more: true, remaining: 1 })),
  ],
  [
    messages.decodePolicyResponse,
    payload(messages.encodePolicyResponse(1, { revision: 2, more: false, changed: new Map([[key, record]]) })),
  ],
  [
    messages.decodeProposeResponse,
    payload(
      messages.encodeProposeResponse(1, { policy: 2, outcome: { type: 'done', revisions: [3], previous: [record] } }),
    ),
  ],
  [
    messages.decodeWorkResponse,
    payload(messages.encodeWorkResponse(1, { rows: [{ id: 1, loop: LOOPS[0], item: key }], revision: 2 })),
  ],
  [messages.decodeWork, messages.encodeWork({ limit: 10, consistency: { type: 'notOlderThan', revision: 2 } })],
  [watch.decodeSpec, watch.encodeSpec({ prefix: key, selector, start: { type: 'state', revision: 3, after: key } })],
  [watch.decodeFrame, watch.encodeEvents('events', 3, [{ type: 'deleted', record }])],
  [watch.decodeControl, watch.encodeControl({ type: 'credit', bytes: 1000 })],
  [seats.decodeSeatRequest, seats.encodeSeatRequest({ isolate: 'a', claims: [] })],
  [seats.decodeGrants, seats.encodeGrants([1, 200])],
];

test.each(FORMATS.map(([decode, valid]) => ({ name: decode.name, decode, valid })))(
  '$name gives a value or a RangeError for any bytes',
  async ({ decode, valid }) => {
    const isClean = (error: unknown): boolean => error instanceof RangeError && !/call stack/.test(error.message);
    await valueOrCleanError(fc.oneof(damagedBytes(fc.constant(valid)), fc.uint8Array()), decode, isClean);
  },
);

test('an overlong varint is rejected', () => {
  expect(() => new Reader(Uint8Array.of(...Array<number>(200).fill(0x80), 0)).varint()).toThrow(RangeError);
});
