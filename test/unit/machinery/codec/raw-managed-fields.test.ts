import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RawManagedFields } from '../../../../src/machinery/codec/json/raw-managed-fields.ts';
import { forAll } from '../../../support/property.ts';

test('managed fields pass a parse unchanged, whatever the strings around and in them', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'[]"\\é', '$&', ',"managedFields":[') });
  const object = fc.record({ name: text, managedFields: fc.array(fc.dictionary(text, fc.array(text))), after: text });
  await forAll(fc.array(object, { maxLength: 3 }), (objects) => {
    const raw = new RawManagedFields();
    const parsed = objects.map((one) => JSON.parse(raw.cut(JSON.stringify(one))));
    expect(parsed.filter(({ managedFields }) => typeof managedFields !== 'string')).toEqual([]);
    expect(raw.restore(JSON.stringify(parsed))).toBe(JSON.stringify(objects));
  });
});
