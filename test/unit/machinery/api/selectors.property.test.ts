import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseFieldSelector, parseLabelSelector } from '../../../../src/apiserver/request/selectors.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { StatusError } from '../../../../src/machinery/status/status.ts';
import { readSelector, writeSelector } from '../../../../src/protocol/storage/selectors.ts';
import { Reader, Writer } from '../../../../src/protocol/wire/bytes.ts';
import { damagedText, forAll, nested, valueOrCleanError } from '../../../support/property.ts';

const pods = builtins.get('v1')!.get('pods')!;
const isBadRequest = (error: unknown): boolean => error instanceof StatusError && error.status.code === 400;

function selectors(...terms: string[]): fc.Arbitrary<string> {
  const valid = fc.array(fc.constantFrom(...terms), { minLength: 1, maxLength: 4 }).map((chosen) => chosen.join());
  return damagedText(valid, [...'=!(),<>\\/ -9', ' in ', ' notin ', '__proto__', '9'.repeat(30)]);
}

test('any label selector reaches a replica unchanged or gets status 400', async () => {
  await valueOrCleanError(
    selectors('a', '!a', 'a=b', 'x.io/a!=b', 'a in (b,c)', 'a notin ()', 'a>1', 'a<-2'),
    (text) => {
      const labels = parseLabelSelector(text);
      const writer = new Writer();
      writeSelector(writer, { labels, fields: [] });
      expect(readSelector(new Reader(writer.finish()))?.labels ?? []).toEqual(labels);
    },
    isBadRequest,
  );
});

test('any field selector gives requirements or status 400', async () => {
  const texts = selectors('metadata.name=a', 'spec.nodeName!=', 'status.phase==a\\,b');
  await valueOrCleanError(texts, (text) => parseFieldSelector(text, pods), isBadRequest);
});

test('any escaped field value is kept', async () => {
  await forAll(fc.string(), (value) => {
    const text = `metadata.name=${value.replace(/[\\,=]/g, '\\$&')}`;
    expect(parseFieldSelector(text, pods)).toEqual([{ op: 'in', key: 'metadata.name', values: [value] }]);
  });
});

test.each([2, 30_000])('value lists do not nest (%i levels)', (depth) => {
  expect(() => parseLabelSelector(`a in ${nested('(', 'b', ')', depth)}`)).toThrow("found '('");
});
