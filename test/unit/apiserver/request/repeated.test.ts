import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { joinable, repeatedValues } from '../../../../src/apiserver/request/repeated.ts';

it('tells the values of a repeated header apart after the runtime joined them', async () => {
  // What a header can hold, without the space around it that parsers take off.
  const value = fc.stringMatching(/^(?:[,a](?:[, \ta]{0,6}[,a])?)?$/);
  await fc.assert(
    fc.property(fc.array(value, { minLength: 1, maxLength: 4 }), (values) => {
      const headers = new Headers();
      for (const one of values) headers.append('group', joinable(one));
      expect(repeatedValues(headers.get('group')!)).toEqual(values);
    }),
    { numRuns: 2000 },
  );
});
