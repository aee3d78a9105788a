/** Decides whether a stored object can stay as it is in another release. */

import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import { applyDefaults } from '../../apiserver/resources/defaults.ts';
import { applyGatedDefaults } from '../../apiserver/resources/gated-fields.ts';
import { kindTypeOf } from '../../apiserver/resources/managers.ts';
import { convert, toStorage } from '../../machinery/api/conversion.ts';
import { withGates } from '../../machinery/api/features.ts';
import { deepCopy, deepEqual, type KubeObject } from '../../machinery/api/object.ts';
import { inRelease, type Resource } from '../../machinery/api/resource.ts';
import { updateManagedFields } from '../../machinery/apply/managed-fields.ts';
import type { StatusCause } from '../../machinery/status/status.ts';
import { validateCreate } from '../../machinery/validation/index.ts';
import { limitingOwnCauses } from '../../machinery/validation/limit.ts';
import { builtinAt, type Entry, encodeEntry } from '../snapshots/entries.ts';
import { isRollback, servingRow, type VersionChange } from './change.ts';
import { type FieldPath, lostFields, pathText, valueAt, withoutFields } from './lost-fields.ts';
import { withoutOwnWrites } from './own-objects.ts';

const MAX_REASON_LENGTH = 200;

export function displayName({ kind, metadata: { namespace, name } }: KubeObject): string {
  return `${kind} ${JSON.stringify(namespace ? `${namespace}/${name}` : name)}`;
}

/** The object in the version of the row that serves it after the change. */
interface Served {
  object: KubeObject;
  before: Resource;
  after: Resource;
  lost: FieldPath[];
}

function served(change: VersionChange, resource: Resource, stored: KubeObject): Served | undefined {
  const after = servingRow(change.to, resource);
  if (after === undefined) return undefined;
  const object = convert(stored, after);
  const before = inRelease(after, change.from.kubernetesVersion);
  return { object, before, after, lost: lostFields(change, object, before, after) };
}

/** Status is reported by components, and a default is set by the server. Neither is a user's choice. */
function chosenFields({ from }: VersionChange, { object, before, lost }: Served): FieldPath[] {
  const inSpec = lost.filter(([first]) => first !== 'status');
  if (inSpec.length === 0) return [];
  const defaulted = withoutFields(object, inSpec);
  applyDefaults(defaulted, before.groupVersion, before.kind, new Date(), from.kubernetesVersion);
  applyGatedDefaults(before, defaulted, from);
  return inSpec.filter((path) => !deepEqual(valueAt(object, path), valueAt(defaulted, path)));
}

/** Stored objects need not be valid as new ones, so the releases are compared, by field because the wording differs. */
function newErrors({ from, to }: VersionChange, { object, before, after }: Served): StatusCause[] {
  const errorsOf = (settings: ApiSettings, row: Resource): StatusCause[] =>
    withGates(settings, () => limitingOwnCauses(row, () => validateCreate(row, deepCopy(object))));
  const errors = errorsOf(to, after);
  const known = new Set(errors.length > 0 ? errorsOf(from, before).map(({ field }) => field) : []);
  return errors.filter(({ field }) => !known.has(field));
}

/** Why a built-in object prevents the change; undefined if it does not. */
export function objectBlocker(change: VersionChange, resource: Resource, stored: KubeObject): string | undefined {
  const version = change.to.kubernetesVersion;
  const kept = isRollback(change) ? withoutOwnWrites(change, stored) : stored;
  if (kept === undefined || servingRow(change.from, resource) === undefined) return undefined;
  const view = served(change, resource, kept);
  if (view === undefined) return `${displayName(kept)}: ${version} does not serve ${resource.resource}`;
  const [field] = chosenFields(change, view);
  if (field !== undefined)
    return `${displayName(kept)}: ${version} lacks or disables ${pathText(field).slice(0, MAX_REASON_LENGTH)}`;
  if (!isRollback(change)) return undefined;
  const [error] = newErrors(change, { ...view, object: withoutFields(view.object, view.lost) });
  const reason = error && `${error.field}: ${error.message}`.split('\n')[0]!.slice(0, MAX_REASON_LENGTH);
  return reason && `${displayName(kept)}: invalid in ${version}: ${reason}`;
}

/** The entry without what the other release would not have written: itself if nothing changes, undefined to delete it. */
export function adaptEntry(change: VersionChange, entry: Entry): Entry | undefined {
  const resource = builtinAt(entry.key);
  if (resource === undefined) return entry;
  const kept = isRollback(change) ? withoutOwnWrites(change, entry.object) : entry.object;
  if (kept === undefined) return undefined;
  const view = served(change, resource, kept);
  if (view === undefined) return entry;
  const chosen = new Set(chosenFields(change, view));
  const unchosen = view.lost.filter((path) => !chosen.has(path));
  if (unchosen.length === 0 && kept === entry.object) return entry;
  const adapted = updateManagedFields(convert(entry.object, view.after), withoutFields(view.object, unchosen), {
    manager: 'kube-apiserver',
    subresource: '',
    now: new Date(),
    groupVersion: view.after.groupVersion,
    kind: kindTypeOf(view.before),
    otherVersion: () => 'unreadable',
  });
  return encodeEntry(resource, toStorage(adapted, resource));
}
