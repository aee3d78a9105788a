/** The resources that the checker writes. Each stores the same three values, in fields of its own. */
import { call, type Json, PATIENCE_MS, RETRY_MS, succeed, type Target } from './target.ts';

export const NAMESPACES = ['north', 'south'] as const;
const GROUP = 'watches.test';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';

/** An empty value is an absent field. */
export interface Values {
  node: string;
  owner: string;
  padding: string;
}

export interface Version {
  apiVersion: string;
  /** The field selectors for `node` and `owner`, if this version has both. */
  fields?: readonly [node: string, owner: string];
  read(object: Json): Partial<Values>;
  /** The body of a create or merge patch, in which `null` is an absent field. Undefined if the version is only read. */
  write?(values: Record<keyof Values, string | null>): object;
}

export interface Subject {
  plural: string;
  kind: string;
  namespaced: boolean;
  isCustom: boolean;
  versions: readonly Version[];
}

const mapValues = (values: Record<string, string | null>, change: (text: string) => string): Json =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [key, value && change(value)]));

const builtIn = (plural: string, kind: string, ...versions: Version[]): Subject => ({
  plural,
  kind,
  namespaced: true,
  isCustom: false,
  versions,
});

const customVersion = (name: string, isSelectable: boolean): Version => ({
  apiVersion: `${GROUP}/${name}`,
  ...(isSelectable && { fields: ['spec.node', 'spec.owner'] as const }),
  read: ({ spec }) => spec,
  write: (spec) => ({ spec }),
});

export const SUBJECTS: readonly Subject[] = [
  builtIn('configmaps', 'ConfigMap', { apiVersion: 'v1', read: ({ data = {} }) => data, write: (data) => ({ data }) }),
  // They are stored encrypted.
  builtIn('secrets', 'Secret', {
    apiVersion: 'v1',
    read: ({ data = {} }) => mapValues(data, atob),
    write: (values) => ({ data: mapValues(values, btoa) }),
  }),
  // Their selectable fields can change, and a second group serves them with other field names.
  builtIn(
    'events',
    'Event',
    {
      apiVersion: 'v1',
      fields: ['reason', 'type'],
      read: ({ reason, type, message }) => ({ node: reason, owner: type, padding: message }),
      write: ({ node, owner, padding }) => ({ reason: node, type: owner, message: padding }),
    },
    {
      apiVersion: 'events.k8s.io/v1',
      fields: ['reason', 'type'],
      read: ({ reason, type, note }) => ({ node: reason, owner: type, padding: note }),
    },
  ),
  // The replicas select them until the definition first changes, and then the API does.
  { plural: 'widgets', kind: 'Widget', namespaced: true, isCustom: true, versions: [customVersion('v1', true)] },
  // The stored version declares no selectable field.
  {
    plural: 'gadgets',
    kind: 'Gadget',
    namespaced: false,
    isCustom: true,
    versions: [customVersion('v1', false), customVersion('v2', true)],
  },
];

/** Few watch these, so they can be large enough to fill every buffer before a slow reader. */
export const BLOBS: Subject = {
  plural: 'blobs',
  kind: 'Blob',
  namespaced: false,
  isCustom: true,
  versions: [customVersion('v1', true)],
};

/** `verb` is for the deprecated paths with `/watch`. */
export function collectionPath({ plural }: Subject, { apiVersion }: Version, namespace = '', verb = ''): string {
  const root = apiVersion === 'v1' ? '/api' : '/apis';
  return `${root}/${apiVersion}${verb}${namespace && `/namespaces/${namespace}`}/${plural}`;
}

function definitionOf({ plural, kind, namespaced, versions }: Subject): object {
  const text = { type: 'string' };
  const spec = { type: 'object', properties: { node: text, owner: text, padding: text } };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${GROUP}` },
    spec: {
      group: GROUP,
      scope: namespaced ? 'Namespaced' : 'Cluster',
      names: { plural, kind },
      versions: versions.map(({ apiVersion, fields = [] }, i) => ({
        name: apiVersion.split('/')[1],
        served: true,
        storage: i === 0,
        schema: { openAPIV3Schema: { type: 'object', properties: { spec } } },
        selectableFields: fields.map((field) => ({ jsonPath: `.${field}` })),
      })),
    },
  };
}

const CUSTOM = [...SUBJECTS, BLOBS].filter(({ isCustom }) => isCustom);

/** Creates the namespaces and definitions. Returns a revision from before any write to a subject. */
export async function install(target: Target): Promise<number> {
  for (const name of NAMESPACES)
    await succeed(target, '/api/v1/namespaces', { method: 'POST', body: { metadata: { name } } });
  for (const subject of CUSTOM) {
    await succeed(target, DEFINITIONS, { method: 'POST', body: definitionOf(subject) });
    const path = collectionPath(subject, subject.versions[0]!);
    for (const deadline = Date.now() + PATIENCE_MS; (await call(target, path)).status !== 200;) {
      if (Date.now() > deadline) throw new Error(`${path} is not served`);
      await target.pause(RETRY_MS);
    }
  }
  return Number((await succeed(target, '/api/v1/namespaces')).metadata.resourceVersion);
}

/** Gives each definition a new generation, which ends its watches. */
export async function changeDefinitions(target: Target, round: number): Promise<void> {
  for (const { plural } of CUSTOM) {
    const body = { spec: { names: { shortNames: [`${plural}${round}`] } } };
    await succeed(target, `${DEFINITIONS}/${plural}.${GROUP}`, { method: 'PATCH', body });
  }
}
