import * as v from 'valibot';
import { parseConfigFile } from '../../../apiserver/config/text.ts';
import { readParsed, wrongFile } from '../../files/files.ts';

/** Reads a YAML or JSON file that a flag names; `what` is how the refusal calls it. */
export function readConfigFile<S extends v.GenericSchema>(what: string, path: string, schema: S): v.InferOutput<S> {
  const result = v.safeParse(schema, readParsed(what, path, parseConfigFile));
  if (result.success) return result.output;
  const issue = result.issues[0];
  throw wrongFile(what, path, `${v.getDotPath(issue) ?? '(root)'}: ${issue.message}`);
}
