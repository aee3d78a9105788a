import { escapeHtml } from '../../util/go-json-escapes.ts';
import { utf8Length } from '../../util/go-strings.ts';
import type { JsonObject, JsonValue, KubeObject } from '../api/object.ts';
import { isObject } from '../api/object.ts';
import { jsonText, parseJson } from '../codec/json/json.ts';
import { render, type Style } from '../codec/json/render.ts';
import type { FieldSet } from './field-set.ts';
import { difference } from './field-set.ts';
import type { Versions } from './ownership.ts';
import { withStoredBounds } from './schema-bounds.ts';
import { typeErrors } from './type-errors.ts';
import { compare, fieldSetOf } from './typed.ts';

/** The manager whose applies keep the annotation of client-side apply in step. */
export const KUBECTL = 'kubectl';

const ANNOTATION = 'kubectl.kubernetes.io/last-applied-configuration';
const MAX_ANNOTATION_BYTES = 256 * 1024;

/** What client-side apply last applied to the object and still stands: it may be taken over without conflict. */
export function standingLastApplied(live: KubeObject, versions: Versions): FieldSet | undefined {
  const text = live.metadata.annotations?.[ANNOTATION];
  if (text === undefined || text === '') return undefined;
  const applied = parse(text);
  if (!isObject(applied) || applied.apiVersion !== versions.groupVersion) return undefined;
  const { type } = versions.kind;
  if (typeErrors(type, applied) !== undefined) return undefined;
  const { added, modified, removed } = compare(type, withStoredBounds(applied), live);
  return [modified, added, removed].reduce(difference, fieldSetOf(type, applied));
}

function parse(text: string): JsonValue | undefined {
  try {
    return parseJson(text).value;
  } catch {
    return undefined;
  }
}

/** The object with its last-applied annotation, if it has one, saying the configuration. */
export function withLastApplied(object: KubeObject, config: JsonObject): KubeObject {
  const before = object.metadata.annotations;
  if (before?.[ANNOTATION] === undefined || before[ANNOTATION] === '') return object;
  const annotations: Record<string, string> = { ...before, [ANNOTATION]: lastAppliedText(config) };
  if (bytesOf(annotations) > MAX_ANNOTATION_BYTES) delete annotations[ANNOTATION];
  return { ...object, metadata: { ...object.metadata, annotations } };
}

function bytesOf(annotations: Record<string, string>): number {
  return Object.entries(annotations).reduce((sum, [key, value]) => sum + utf8Length(key) + utf8Length(value), 0);
}

/** The configuration as Go's encoder writes it: sorted keys, HTML characters escaped, a newline at the end. */
function lastAppliedText(config: JsonObject): string {
  return `${escapeHtml(render(withoutAnnotation(config), GO_JSON))}\n`;
}

function withoutAnnotation(config: JsonObject): JsonObject {
  const metadata = config.metadata;
  if (!isObject(metadata) || !isObject(metadata.annotations)) return config;
  const { [ANNOTATION]: _, ...annotations } = metadata.annotations;
  return { ...config, metadata: { ...metadata, annotations } };
}

const GO_JSON: Style = {
  list: ['[', ']'],
  map: ['{', '}'],
  separator: ',',
  key: (name) => `${JSON.stringify(name)}:`,
  scalar: jsonText,
};
