import type { StatusCause, StatusError } from '../status/status.ts';
import { applyConflict } from '../status/status.ts';
import { eachPath, pathText } from './field-set.ts';
import type { Owner, Owners } from './managers.ts';
import type { Conflicts } from './ownership.ts';

/** Paths can be far longer together than the object. Conflicts beyond this many characters are only counted. */
const MAX_LISTED = 512 << 10;

/** The 409 of an apply that met other owners' fields. `owners` are those before the apply. */
export function conflictError(conflicts: Conflicts, owners: Owners): StatusError {
  const ids = [...conflicts.keys()].sort();
  const causes: StatusCause[] = [];
  const lines: string[] = [];
  let count = 0;
  let listed = 0;
  for (const id of ids) {
    const owner = owners.get(id);
    if (owner === undefined) continue;
    const who = ownerText(owner);
    if (listed < MAX_LISTED) lines.push(`conflicts with ${who}:`);
    eachPath(conflicts.get(id) ?? {}, (path) => {
      count++;
      if (listed >= MAX_LISTED) return;
      const field = pathText(path);
      listed += who.length + field.length;
      causes.push({ reason: 'FieldManagerConflict', message: `conflict with ${who}`, field });
      lines.push(`- ${field}`);
    });
  }
  const [first] = causes;
  if (count > causes.length) lines.push(`and ${count - causes.length} more`);
  return count === 1
    ? applyConflict(`Apply failed with 1 conflict: ${first?.message}: ${first?.field}`, causes)
    : applyConflict(`Apply failed with ${count} conflicts: ${lines.join('\n')}`, causes);
}

function ownerText(owner: Owner): string {
  const name = JSON.stringify(owner.manager);
  const who = owner.subresource === '' ? name : `${name} with subresource ${JSON.stringify(owner.subresource)}`;
  return owner.operation === 'Update' ? `${who} using ${owner.apiVersion}` : who;
}
