import { expect, test } from 'vitest';
import { jsonPatchFindings } from '../../../../src/machinery/apply/json-patch.ts';
import { parseJson } from '../../../../src/machinery/codec/json/json.ts';

const findings = (patch: string): string[] => jsonPatchFindings(parseJson(patch));

test.each([
  ['[{"x":1},{"path":"","path":""},{"y":1}]', ['unknown [0].x', 'duplicate [1].path', 'unknown [2].y']],
  ['[{"op":"","x":1,"op":"","y":1}]', ['unknown [0].x', 'duplicate [0].op', 'unknown [0].y']],
  ['[{"x":{"a":1,"a":1},"x":1}]', ['unknown [0].x']],
  ['[{"value":[{"a":1,"a":1}],"x":1,"value":1}]', ['duplicate [0].value[0].a', 'unknown [0].x', 'duplicate [0].value']],
])('the findings of %s are in document order', (patch, expected) => {
  expect(findings(patch)).toEqual(expected.map((one) => one.replace(/ (.*)/, ' field "$1"')));
});

test('unknown and duplicate members share one limit', () => {
  const found = findings(`[${Array(80).fill('{"x":1,"op":"","op":""}').join()}]`);
  expect([found.length, found.at(-1)]).toEqual([100, 'duplicate field "[49].op"']);
});
