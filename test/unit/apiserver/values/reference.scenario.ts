/** Compares responses with those that record.ts took from kube-apiserver 1.36.3. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';
import * as numbers from './numbers.ts';
import { Probe } from './probe.ts';
import * as text from './text.ts';

const all = (names: string[], part: string): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, part]));

/** Known differences, each with a part of Gunwale's response. */
const DIFFERENT: Record<string, Record<string, string>> = {
  // Upstream fails on these characters, or prints them as line breaks.
  characters: all(
    ['\x7f', '\x85', '\u2028', '\uffff'].map((c) => `a${c}b: as YAML`),
    '- "a\\',
  ),
  // Upstream refuses malformed parameters and these JSON escapes; clients of earlier versions may send them.
  encodings: all(
    ['merge ; charset=utf-8', 'JSON; charset', 'JSON; charset=', 'JSON; a=1; a=2', 'JSON; charset=utf 8'],
    'café',
  ),
  scalars: { '"\\ud83d\\ude00"': '😀', '"\\/"': '"/"' },
  // Upstream keeps the sign of a zero bound, and rounds enums and examples in OpenAPI v2.
  definitions: {
    ...all(['bounds -0', 'bounds -0.0'], '"maximum":0'),
    '/openapi/v2': '"enum":[9007199254740993,',
    // Both count a patch of `default: 1e18` over its stored integer as a change; upstream keeps the field's manager.
    ...all(['definition: merge again', 'definition: put again'], '"managers":2'),
  },
  // Upstream counts `1.0` over a stored `1` as a change, and rounds list keys in managed fields.
  objects: {
    ...all(
      ['n1.0', 'n1e3', 'n-0.0'].flatMap((name) => [`${name}: merge again`, `${name}: put again`]),
      '"generation":1,"written":false',
    ),
    'lists: merge again': '"written":false',
    conflict: '409 .spec.keyed[k=9007199254740993].v',
  },
  // Upstream's message has the exact digits.
  writes: { 'built-in 9223372036854775808 yaml': 'cannot unmarshal number 9223372036854776000' },
};

test.each(Object.entries({ ...text, ...numbers }))('%s', async (name, suite) => {
  const app = await testApp();
  const probe = new Probe((path, init) => app.fetch(new Request(`https://test${path}`, init)));
  await suite(probe);
  const expected = JSON.parse(readFileSync(`${import.meta.dirname}/recorded/${name}.json`, 'utf8'));
  for (const [key, part] of Object.entries(DIFFERENT[name] ?? {})) {
    expect(expected[key], key).not.toContain(part);
    expected[key] = expect.stringContaining(part);
  }
  expect(probe.answers).toEqual(expected);
});
