import * as v from 'valibot';
import { parseConfigFile } from '../../../apiserver/config/text.ts';
import { readGiven } from '../../files.ts';
import { UsageError } from '../../usage.ts';

export const wrongFile = (what: string, path: string, why: string): UsageError =>
  new UsageError(`The ${what} ${path} is wrong: ${why}`);

/** Reads a YAML or JSON file that a flag names; `what` is how the refusal calls it. */
export function readConfigFile<S extends v.GenericSchema>(what: string, path: string, schema: S): v.InferOutput<S> {
  const text = readGiven(what, path);
  let value: unknown;
  try {
    value = parseConfigFile(text);
  } catch (error) {
    throw wrongFile(what, path, (error as Error).message);
  }
  const result = v.safeParse(schema, value);
  if (result.success) return result.output;
  const issue = result.issues[0];
  throw wrongFile(what, path, `${v.getDotPath(issue) ?? '(root)'}: ${issue.message}`);
}
