/** The requests that carry a grown object to the server: each verb, patch type and encoding. */
import type { Json } from './corpus.ts';
import { type Kind, NAME } from './kinds.ts';
import { fill, type Place } from './places.ts';
import { CLUSTER, CURRENT_VERSION, type Step, TOKENS } from './protocol.ts';
import { AUDITED } from './seeds.ts';

export const JSON_TYPE = 'application/json';
export const YAML_TYPE = 'application/yaml';
export const PROTOBUF_TYPE = 'application/vnd.kubernetes.protobuf';
export const PATCH_TYPES = {
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
  json: 'application/json-patch+json',
  apply: 'application/apply-patch+yaml',
} as const;
const TABLE = 'application/json;as=Table;v=v1;g=meta.k8s.io';
export const CORE: string = `${CLUSTER}/api/v1/namespaces/default`;

export function write(name: string, method: string, path: string, body: unknown, type: string = JSON_TYPE): Step {
  const text = typeof body === 'string' || body instanceof Uint8Array ? body : JSON.stringify(body);
  return { name, method, path, body: text, headers: { 'content-type': type } };
}

const optional = (step: Step): Step => ({ ...step, optional: true });
const read = (name: string, path: string, accept: string): Step => ({
  name,
  path,
  headers: { accept },
  optional: true,
});

const container = { name: 'a', image: 'a', resources: { limits: { cpu: '1' } } };
/** Meets whatever admission, authorization and flow control have stored. */
export const CREATE_POD: Step = optional(
  write('create a pod', 'POST', `${CORE}/pods?dryRun=All`, {
    metadata: { name: 'a' },
    spec: { containers: [container] },
  }),
);

export const asUser = (step: Step): Step => ({
  ...step,
  headers: { ...step.headers, authorization: `Bearer ${TOKENS.user}` },
});

export function bindPolicy(resource: string): Step {
  const path = `${CLUSTER}/apis/admissionregistration.k8s.io/v1/${resource.replace(/ies$/, 'ybindings')}`;
  const actions = resource.startsWith('validating') && { validationActions: ['Deny'] };
  return write('bind', 'POST', path, { metadata: { name: NAME }, spec: { policyName: NAME, ...actions } });
}

/** One object of a kind with one place grown. */
export class Grown {
  readonly kind: Kind;
  readonly #place: Pick<Place, 'path' | 'document'>;
  readonly #json: (shift: number) => string;

  constructor(kind: Kind, place: Pick<Place, 'path' | 'document'>, json: (shift: number) => string) {
    const texts: string[] = [];
    this.kind = kind;
    this.#place = place;
    this.#json = (shift) => (texts[shift] ??= json(shift));
  }

  get item(): string {
    const { name } = this.#place.document.metadata as Json;
    return `${this.kind.collection}/${typeof name === 'string' && !name.includes('@') ? name : NAME}`;
  }

  /** Where an update of the place goes. */
  get endpoint(): string {
    const [first, second] = this.#place.path;
    const subresource = String(first === 'status' ? first : second).toLowerCase();
    return Object.hasOwn(this.kind.subresources, subresource) ? `${this.item}/${subresource}` : this.item;
  }

  text(shift = 0, metadata: Json = {}): string {
    const { document } = this.#place;
    const merged =
      typeof document.metadata === 'string' ? document.metadata : { ...(document.metadata as Json), ...metadata };
    return fill({ ...document, metadata: merged }, this.#json(shift));
  }

  createSeed(): Step {
    const name = this.item.slice(this.kind.collection.length + 1);
    const { seeds } = this.kind;
    const seed = seeds.find(({ metadata }) => (metadata as Json).name === name) ?? seeds[0];
    return write('create the seed', 'POST', this.kind.collection, seed);
  }

  update(shift: number): Step {
    return write(
      shift ? 'update again' : 'update',
      'PUT',
      this.endpoint,
      this.text(shift, { resourceVersion: CURRENT_VERSION }),
    );
  }

  /** Stores the grown object. */
  store(): Step[] {
    if (this.endpoint !== this.item) return [this.createSeed(), this.update(0)];
    return [write('create', 'POST', this.kind.collection, this.text())];
  }

  /** Requests on which the stored object has an effect. */
  uses(): Step[] {
    const { resource } = this.kind;
    if (resource.endsWith('admissionpolicies')) return [bindPolicy(resource), CREATE_POD];
    if (resource !== 'customresourcedefinitions') return [asUser(CREATE_POD)];
    const { spec } = this.#place.document as { spec: { group: string; scope: string; names: Json; versions: Json[] } };
    const apiVersion = `${spec.group}/${spec.versions?.[0]?.name}`;
    const path = `${CLUSTER}/apis/${apiVersion}${spec.scope === 'Cluster' ? '' : '/namespaces/default'}/${spec.names?.plural}`;
    const instance = { apiVersion, kind: spec.names?.kind, metadata: { name: 'a' }, spec: {} };
    return [
      optional(write('create an instance', 'POST', path, instance)),
      read('list instances', path, TABLE),
      read('read OpenAPI', `${CLUSTER}/openapi/v3/apis/${apiVersion}`, JSON_TYPE),
    ];
  }

  reads(): Step[] {
    const { collection, isBuiltIn } = this.kind;
    return [
      read('get as YAML', this.item, YAML_TYPE),
      read('get indented', `${this.item}?pretty=true`, JSON_TYPE),
      ...(isBuiltIn ? [read('list as protobuf', collection, PROTOBUF_TYPE)] : []),
      read(
        'watch as a table',
        `${collection}?watch=1&fieldSelector=metadata.name=${this.item.split('/').at(-1)}`,
        TABLE,
      ),
    ];
  }

  table(): Step {
    return read('get as a table', this.item, TABLE);
  }

  delete(path: string = this.item): Step {
    return { name: 'delete', method: 'DELETE', path, optional: true };
  }
}

function patches(type: keyof typeof PATCH_TYPES): (grown: Grown) => Step[] {
  return (grown) => {
    const patch = (name: string, shift: number): Step => {
      const text = grown.text(shift);
      const body = type === 'json' ? replacements(text) : text;
      const query = type === 'apply' ? `?fieldManager=m${shift}` : '';
      return write(name, 'PATCH', grown.endpoint + query, body, PATCH_TYPES[type]);
    };
    return [grown.createSeed(), patch('patch', 0), optional(patch('patch again', 1)), optional(patch('patch back', 0))];
  };
}

/** A JSON patch that sets every field of the object but its name. */
function replacements(text: string): string {
  const { metadata, ...rest } = JSON.parse(text) as { metadata: Json };
  const add = (prefix: string, object: Json): Json[] =>
    Object.entries(object).map(([key, value]) => ({ op: 'add', path: `${prefix}/${key}`, value }));
  return JSON.stringify([...add('', rest), ...add('/metadata', metadata)]);
}

function encoded(grown: Grown, change: (step: Step) => Step): Step[] {
  const steps = grown.store();
  return steps.with(-1, change(steps.at(-1)!));
}

export interface Route {
  applies(kind: Kind): boolean;
  steps(grown: Grown): Step[];
}

const isStored = ({ verbs }: Kind): boolean => verbs.includes('get');
const isPatched = ({ verbs }: Kind): boolean => verbs.includes('patch');

export const ROUTES = {
  write: {
    applies: () => true,
    steps(grown) {
      if (!isStored(grown.kind)) return grown.store();
      return [...grown.store(), grown.table(), ...grown.uses(), optional(grown.update(1)), grown.delete()];
    },
  },
  update: { applies: isPatched, steps: (grown) => [grown.createSeed(), grown.update(0)] },
  read: {
    applies: isStored,
    steps: (grown) => [...grown.store(), ...grown.reads(), grown.delete(grown.kind.collection)],
  },
  user: { applies: ({ collection }) => collection.startsWith(CLUSTER), steps: (grown) => grown.store().map(asUser) },
  audited: {
    applies: ({ collection }) => collection.startsWith(CLUSTER),
    steps: (grown) => [{ name: 'settings', action: 'settings', body: JSON.stringify(AUDITED) }, ...grown.store()],
  },
  yaml: {
    applies: () => true,
    steps: (grown) =>
      encoded(grown, (step) => ({ ...step, body: `---\n${step.body}`, headers: { 'content-type': YAML_TYPE } })),
  },
  protobuf: {
    applies: ({ isBuiltIn }) => isBuiltIn,
    steps: (grown) => {
      const { apiVersion, kind } = grown.kind;
      const headers = { 'content-type': PROTOBUF_TYPE, accept: PROTOBUF_TYPE };
      return encoded(grown, (step) => ({ ...step, protobuf: { apiVersion, kind }, headers }));
    },
  },
  'merge patch': { applies: isPatched, steps: patches('merge') },
  'strategic patch': { applies: (kind) => isPatched(kind) && kind.isBuiltIn, steps: patches('strategic') },
  'json patch': { applies: isPatched, steps: patches('json') },
  apply: { applies: isPatched, steps: patches('apply') },
  /** A restore stores objects that validation would refuse. */
  snapshot: {
    applies: (kind) => isStored(kind) && kind.collection.startsWith(CLUSTER),
    steps(grown) {
      const { resource, namespaced, isBuiltIn } = grown.kind;
      const head = { resource, ...(!isBuiltIn && { definition: { generation: 1, selectableFields: ['spec.word'] } }) };
      const object = grown.text(0, { uid: 'a', ...(namespaced && { namespace: 'default' }) });
      const body = `${JSON.stringify(head).slice(0, -1)},"object":${object}}`;
      const label = write('label', 'PATCH', grown.item, { metadata: { labels: { a: 'b' } } }, PATCH_TYPES.merge);
      return [
        { name: 'restore', action: 'entry', body },
        grown.table(),
        ...grown.uses(),
        optional(label),
        grown.delete(),
      ];
    },
  },
} satisfies Record<string, Route>;
