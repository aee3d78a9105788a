import { type JsonObject, setKey } from '../../machinery/api/object.ts';
import { badRequest } from '../../machinery/status/status.ts';
import { integerFault, queryFlag, queryInteger } from '../request/numbers.ts';

/** How the options of a call are read off its query. */
export type Fields = Readonly<Record<string, 'text' | 'texts' | 'flag' | 'integer' | 'ports'>>;

/** Ports, separated by commas. */
function portsOf(list: string): number[] {
  return list.split(',').map((port) => {
    const fault = integerFault(port, 16, true);
    if (fault !== undefined) throw badRequest(`cannot convert to []int32: ${fault}`);
    return Number(port);
  });
}

/** The options of a call as an object, with what the query gives. Throws 400 for what cannot be read. */
export function readQuery(query: URLSearchParams, fields: Fields): JsonObject {
  const out: JsonObject = {};
  for (const [name, kind] of Object.entries(fields)) {
    const values = query.getAll(name);
    const first = values[0];
    if (first === undefined) continue;
    if (kind === 'texts') setKey(out, name, values);
    else if (kind === 'ports') setKey(out, name, values.flatMap(portsOf));
    else if (kind === 'flag') setKey(out, name, queryFlag(first));
    else setKey(out, name, kind === 'integer' ? queryInteger(first) : first);
  }
  return out;
}
