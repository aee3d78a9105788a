import defaults from '#tables/defaults';
import changes from '#tables/defaults.changes';
import { changeAsV1 } from '../../machinery/api/conversions/devices.ts';
import { objects } from '../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { deepCopy, isObject } from '../../machinery/api/object.ts';
import { DEFAULT_RELEASE, perRelease, type Release } from '../../machinery/api/releases.ts';
import { releaseTable } from '../../machinery/api/table-changes.ts';
import type { Field, Message } from '../../machinery/codec/plan.ts';
import { message, messageName } from '../../machinery/codec/plan.ts';
import { defaultFunctions } from './default-functions.ts';

interface RawDefault {
  default?: JsonValue;
  when?: unknown[];
  only?: string;
  sameAs?: string;
}
const tableOf = releaseTable<Record<string, Record<string, RawDefault>>>(defaults, changes);

/** Defaults below one value: `members` of an object, or of each object in a list. */
interface Node {
  readonly members: Map<string, Node>;
  value: JsonValue | undefined;
  /** Absent and zero differ, so a zero is kept. */
  pointer: boolean;
}

/** Alpha and beta versions have the defaults of `v1`, and then their own. */
const PRERELEASE = /(alpha|beta)\d+$/;

/** Isolate cache, constant once built: compiled defaults by kind. */
const compiled = perRelease(() => new Map<string, Node>());

/**
 * Fills in the defaults of a built-in kind, in place, as upstream does after decoding: by defaulting, and by conversion
 * to and from its internal version (a Secret's stringData becomes data). The object must be one that `decodeTyped`
 * gave. `now` dates device taints.
 */
export function applyDefaults(
  object: KubeObject,
  groupVersion: string,
  kind: string,
  now: Date = new Date(),
  release: Release = DEFAULT_RELEASE,
): void {
  const key = `${groupVersion} ${kind}`;
  if (PRERELEASE.test(groupVersion))
    changeAsV1(object, (v1) => applyDefaults(v1, groupVersion.replace(PRERELEASE, ''), kind, now, release));
  defaultFunctions.get(key)?.(object, now);
  if (!Object.hasOwn(tableOf(release), key)) return;
  let root = compiled(release).get(key);
  if (root === undefined) {
    root = compile(key, messageName(groupVersion, kind), release);
    compiled(release).set(key, root);
  }
  applyNode(root, object);
}

function applyNode(node: Node, target: JsonObject): void {
  for (const [name, child] of node.members) {
    const value = target[name];
    if (child.value !== undefined && isUnset(value, child.pointer)) target[name] = deepCopy(child.value);
    if (child.members.size === 0 || value === undefined || value === null) continue;
    if (Array.isArray(value)) for (const item of objects(value)) applyNode(child, item);
    else if (isObject(value)) applyNode(child, value);
  }
}

function isUnset(value: JsonValue | undefined, pointer: boolean): boolean {
  return value === undefined || value === null || (!pointer && (value === '' || value === 0));
}

/** What the table alone decides; the rest is in {@link defaultFunctions}. */
function isPlain(path: string, raw: RawDefault): boolean {
  if (raw.default === undefined || raw.when !== undefined || /\[\d+\]|\[\]$/.test(path)) return false;
  return raw.only === undefined || (isObject(raw.default) && Object.keys(raw.default).length === 0);
}

function compile(key: string, root: string | undefined, release: Release): Node {
  const node = newNode();
  for (const [path, raw] of Object.entries(tableOf(release)[key] ?? {})) {
    const steps = path.replaceAll('[]', '').split('.');
    if (raw.sameAs !== undefined) {
      const [groupVersion = '', kind = '', at = ''] = raw.sameAs.split(' ');
      const source = compile(`${groupVersion} ${kind}`, messageName(groupVersion, kind), release);
      graft(
        node,
        steps,
        at.split('.').reduce((n, step) => n.members.get(step) ?? newNode(), source),
      );
    } else if (isPlain(path, raw)) {
      const leaf = descend(node, steps);
      leaf.value = raw.default;
      leaf.pointer = root !== undefined && isPointer(message(root, release), steps);
    }
  }
  return node;
}

function newNode(): Node {
  return { members: new Map(), value: undefined, pointer: false };
}

function descend(node: Node, steps: readonly string[]): Node {
  let at = node;
  for (const step of steps) {
    const next = at.members.get(step) ?? newNode();
    at.members.set(step, next);
    at = next;
  }
  return at;
}

function graft(node: Node, steps: readonly string[], branch: Node): void {
  descend(node, steps.slice(0, -1)).members.set(steps.at(-1) ?? '', branch);
}

function isPointer(plan: Message, steps: readonly string[]): boolean {
  let at = plan;
  let found: Field | undefined;
  for (const step of steps) {
    found = at.fields[at.positions.get(step) ?? -1];
    if (found === undefined) return false;
    if (found.scalar === undefined) at = message(found.type, found.release);
  }
  return found?.pointer ?? false;
}
