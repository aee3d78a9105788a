// The results are those of YAMLToJSON in sigs.k8s.io/yaml 1.6.0, for randomly damaged documents. The sample leaves out
// the texts that only Gunwale accepts, and errors that it words differently.
import { expect, test } from 'vitest';
import { parseYaml, YamlSyntaxError } from '../../../../src/machinery/codec/yaml/yaml.ts';
import recorded from './testdata/yaml.json' with { type: 'json' };

function read(text: string): object {
  try {
    return { value: parseYaml(text).value };
  } catch (error) {
    if (error instanceof YamlSyntaxError) return { error: error.message };
    throw error;
  }
}

test('values and errors are those of go-yaml', () => {
  expect(recorded.map(([text]) => [text, read(text as string)])).toEqual(recorded);
});
