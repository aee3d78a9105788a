import { expect, it } from 'vitest';
import { dialCalls, linkTo } from '../../../src/protocol/groups/address.ts';
import { decodeRecord, encodeBody, metaOf, stampRecord } from '../../../src/protocol/storage/records.ts';
import { Writer } from '../../../src/protocol/wire/bytes.ts';
import { encodeFailure } from '../../../src/protocol/wire/messages.ts';
import { CALL_HEADER, decodeCallHeader } from '../../../src/protocol/wire/version.ts';

const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 };
const meta = { tag, terms: ['t'], labels: { a: 'b' }, fields: { c: 'd' } };
const value = Uint8Array.of(7);

/** A record in the first release's layout, followed by a version if one is given. */
function recordOf(...version: number[]): Uint8Array {
  const inner = new Writer().string('v1').varint(0).varint(1).varint(1).strings(meta.terms);
  inner.stringMap(meta.labels).stringMap(meta.fields).raw(Uint8Array.from(version));
  return stampRecord(new Writer().string('/key').bytes(inner.finish()).raw(value).finish(), 1, 1);
}

it('writes records of version 1 and reads those without a version', () => {
  expect(stampRecord(encodeBody('/key', meta, value), 1, 1)).toEqual(recordOf(1));
  for (const record of [recordOf(), recordOf(1)]) expect(decodeRecord(record).value).toEqual(value);
});

it('rejects the value of a newer record, which replicas can still filter', () => {
  expect(() => decodeRecord(recordOf(2))).toThrow('/key has record version 2, this release reads up to 1');
  expect(metaOf(recordOf(2)).labels).toEqual(meta.labels);
});

it('accepts calls without a version and rejects newer or unreadable ones', () => {
  const headers = [undefined, null, '1', '1;4', '1;4;more', '2', 'x', ''];
  expect(headers.filter((header) => !decodeCallHeader(header).supported)).toEqual(['2', 'x', '']);
});

it('sends the version with calls and connections, and names it when a connection is rejected', async () => {
  const sent: unknown[] = [];
  const stub = {
    call: async (_operation: string, _body: Uint8Array, header: string) => sent.push(header),
    fetch: async (_url: string, { headers }: { headers: Record<string, string> }) => {
      sent.push(headers[CALL_HEADER]);
      return Object.assign(new Response(encodeFailure('unsupportedVersion', 0, 0)), { webSocket: null });
    },
  };
  const link = linkTo({ REPLICA: { getByName: () => stub } } as never, 't', 'main', 1);
  await link.call('get', value, 1_000);
  await expect(dialCalls(link)).rejects.toThrow('the replica reads protocol versions up to 0, not 1');
  expect(sent).toEqual(['1', '1']);
});
