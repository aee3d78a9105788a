/** The forms of a response. An object in any of them becomes one line of text, and so does what the model expects. */
import { parse as parseYaml } from 'yaml';
import type { Expected } from './model.ts';
import { decodeProtobuf } from './protobuf.ts';
import type { Subject, Values, Version } from './subjects.ts';
import type { Json } from './target.ts';
import { NAMES, TOKEN } from './writer.ts';

export interface Format {
  encoding: 'json' | 'protobuf' | 'yaml';
  as?: 'Table' | 'PartialObjectMetadata';
  /** The version of `meta.k8s.io`. */
  meta?: 'v1' | 'v1beta1';
  includeObject?: 'None' | 'Metadata' | 'Object';
}

/** A subject in one version and format. */
export interface View {
  subject: Subject;
  version: Version;
  format: Format;
}

const FORMATS: readonly Format[] = [
  { encoding: 'json' },
  { encoding: 'protobuf' },
  { encoding: 'json', as: 'Table', meta: 'v1' },
  { encoding: 'json', as: 'Table', meta: 'v1beta1' },
  { encoding: 'json', as: 'Table', meta: 'v1', includeObject: 'None' },
  { encoding: 'json', as: 'Table', meta: 'v1', includeObject: 'Object' },
  { encoding: 'json', as: 'PartialObjectMetadata', meta: 'v1' },
  { encoding: 'json', as: 'PartialObjectMetadata', meta: 'v1beta1' },
  { encoding: 'protobuf', as: 'PartialObjectMetadata', meta: 'v1' },
];

export const watchFormatsOf = ({ isCustom }: Subject): Format[] =>
  FORMATS.filter(({ encoding, as }) => !(isCustom && encoding === 'protobuf' && as === undefined));

export const listFormatsOf = (subject: Subject): Format[] => [...watchFormatsOf(subject), { encoding: 'yaml' }];

export const nameOf = (format: Format): string => Object.values(format).join(' ');

export function acceptOf({ encoding, as, meta }: Format, isList: boolean): string {
  const type = encoding === 'protobuf' ? 'application/vnd.kubernetes.protobuf' : `application/${encoding}`;
  if (as === undefined) return type;
  return `${type};g=meta.k8s.io;v=${meta};as=${as}${isList && as !== 'Table' ? 'List' : ''}`;
}

export function decode({ encoding }: Format, bytes: Buffer): Json {
  if (encoding === 'protobuf') return decodeProtobuf(bytes);
  return encoding === 'yaml' ? parseYaml(bytes.toString()) : JSON.parse(bytes.toString());
}

function metadataText({ namespace = '', name, resourceVersion, labels = {}, annotations }: Json): string {
  const pairs = Object.entries(labels).map((pair) => pair.join('='));
  return `${namespace}/${name}@${resourceVersion} {${pairs.sort()}} ${annotations?.[TOKEN]}`;
}

const valuesText = ({ node = '', owner = '', padding = '' }: Partial<Values>): string =>
  `node=${node} owner=${owner} padding=${padding.length}`;

export function expectedText({ subject, version, format }: View, { state, revision }: Expected): string {
  const { as, meta, includeObject } = format;
  const metadata = metadataText({ ...state, resourceVersion: revision, annotations: { [TOKEN]: state.token } });
  const whole = `${version.apiVersion} ${subject.kind} ${metadata} ${valuesText(state)}`;
  const partial = `meta.k8s.io/${meta} PartialObjectMetadata ${metadata}`;
  if (as !== 'Table') return as === undefined ? whole : partial;
  const object = { None: 'null', Metadata: partial, Object: whole }[includeObject ?? 'Metadata'];
  return `meta.k8s.io/${meta} Table ${state.name} ${object}`;
}

/** Reads the objects of one response. */
export class ObjectReader {
  readonly #version: Version;
  readonly #seesSystem: boolean;
  #nameColumn: number | undefined;

  /** `seesSystem`: the request also covers the server's own objects, which are then left out. */
  constructor(version: Version, seesSystem: boolean) {
    this.#version = version;
    this.#seesSystem = seesSystem;
  }

  /** The text of each object in an event, or in a page of a list. Throws if a table's columns are missing. */
  read(body: Json): string[] {
    const { apiVersion, kind } = body;
    if (kind === 'Table') {
      this.#nameColumn ??= (body.columnDefinitions as Json[]).findIndex(({ name }) => name === 'Name');
      return ((body.rows ?? []) as Json[]).flatMap(({ cells, object }) => {
        const name = cells[this.#nameColumn!];
        return this.#isOwn(name) ? [`${apiVersion} Table ${name} ${object && this.#text(object)}`] : [];
      });
    }
    const objects: Json[] = kind.endsWith('List')
      ? (body.items ?? []).map((item: Json) => ({ apiVersion, kind: kind.slice(0, -'List'.length), ...item }))
      : [body];
    return objects.filter(({ metadata }) => this.#isOwn(metadata.name)).map((object) => this.#text(object));
  }

  #isOwn(name: string): boolean {
    return !this.#seesSystem || (NAMES as readonly string[]).includes(name);
  }

  #text(object: Json): string {
    const head = `${object.apiVersion} ${object.kind} ${metadataText(object.metadata)}`;
    return object.kind === 'PartialObjectMetadata' ? head : `${head} ${valuesText(this.#version.read(object) ?? {})}`;
  }
}
