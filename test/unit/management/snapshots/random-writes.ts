/** Random writes: valid objects from the transcripts with extreme values in them, by every verb, patch type and encoding. */
import * as fc from 'fast-check';
import { isObject, type JsonObject, type JsonValue, type KubeObject } from '../../../../src/machinery/api/object.ts';
import { builtins, type Resource } from '../../../../src/machinery/api/resource.ts';
import { jsonText, parseTree } from '../../../../src/machinery/codec/json/json.ts';
import { type Field, type Message, message, messageName } from '../../../../src/machinery/codec/plan.ts';
import { encodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { readCorpus } from '../../../faults/growth/corpus.ts';
import { OBJECT_SEEDS, WIDGET } from '../../../faults/growth/seeds.ts';

const nested = (depth: number): JsonValue => (depth === 0 ? 1.5 : { a: [nested(depth - 1)] });

const TEXTS = [
  '',
  ' ',
  'x'.repeat(64),
  'é'.repeat(3_000),
  '<\u2028>\n\0',
  '\ud83d',
  '😀'.repeat(40),
  '__proto__',
  '../%',
];
const YEARS = [
  '9999-12-31T23:59:59$-05:00',
  '0000-01-01T00:00:00$+14:00',
  '0001-01-01T00:00:00$Z',
  '275760-01-01T00:00:00$Z',
];
const INTEGERS = [0, -1, 2 ** 31 - 1, -(2 ** 31), 2 ** 31, 10 ** 12, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)];
const RAW = [nested(3), nested(300), { '': null, '1': [null], a: 1e300, b: 2n ** 63n - 1n, c: '\ud83d' }];

/** By scalar or Go type. */
const VALUES: Record<string, JsonValue[]> = {
  string: TEXTS,
  int32: INTEGERS,
  int64: INTEGERS,
  double: [1e308, 5e-324, -0, 2n ** 63n - 1n],
  bytes: ['', 'AA==', '/w\n=='],
  Time: YEARS.map((text) => text.replace('$', '')),
  MicroTime: YEARS.map((text) => text.replace('$', '.999999')),
  Quantity: ['1000e2147483647', '1000e4294967292', '1e-2147483647', '9'.repeat(1_200), '9999Ei', '+001.500', '0.1n'],
  IntOrString: [...INTEGERS, '', '100%'],
  RawExtension: RAW,
  FieldsV1: RAW,
  JSON: RAW,
};

type Path = (string | number)[];
type Place = { path: Path; field: Field };

interface Seed {
  collection: string;
  object: KubeObject;
  /** By the keys of {@link VALUES}. */
  places: Place[][];
}

const typeOf = (field: Field): string => field.scalar ?? message(field.type).goName;

/** The leaves of the structs that the object has, and of those up to `absent` levels further. */
function* placesIn(plan: Message, value: JsonValue | undefined, path: Path, absent: number): Generator<Place> {
  for (const field of plan.fields) {
    const here = [...path, field.name];
    const member = isObject(value) ? value[field.name] : undefined;
    if (typeOf(field) in VALUES) yield { path: here, field };
    else if (field.scalar === undefined && !message(field.type).custom && (member !== undefined || absent > 0)) {
      const step = { one: [], list: [0], map: [Object.keys(member ?? {})[0] ?? 'a'] }[field.label];
      const inner = step.length === 0 ? member : (member as JsonObject | undefined)?.[step[0]!];
      const left = member === undefined && field.name !== 'status' ? absent - 1 : Math.min(absent, 1);
      yield* placesIn(message(field.type), inner, [...here, ...step], left);
    }
  }
}

function seedOf(collection: string, object: KubeObject, plan: Message): Seed {
  const places = [...placesIn(plan, object, [], 1)].filter(
    ({ path }) => path.length > 1 || !/^(kind|apiVersion)$/.test(`${path[0]}`),
  );
  return { collection, object, places: [...Map.groupBy(places, ({ field }) => typeOf(field)).values()] };
}

function collectionOf({ group, groupVersion, namespaced, resource }: Resource): string {
  return `${group === '' ? '/api' : '/apis'}/${groupVersion}${namespaced ? '/namespaces/default' : ''}/${resource}`;
}

/** Objects of these kinds would stop or redirect the later writes. */
const OBSTRUCTIVE = /Webhook|AdmissionPolicyBinding|ResourceQuota|LimitRange|APIService/;

/** By kind. */
export async function readSeeds(): Promise<Seed[][]> {
  const created = (await readCorpus()).filter(({ method, accepted, body }) => method === 'POST' && accepted && body);
  const byPath = Map.groupBy(created, ({ path }) => path);
  const rows = [...builtins.values()].flatMap((each) => [...each.values()]);
  const kinds = rows
    .filter(({ storage, kind, groupVersion }) => storage && !OBSTRUCTIVE.test(kind) && !/alpha|beta/.test(groupVersion))
    .map((row) => {
      const { groupVersion: apiVersion, kind } = row;
      const bodies = [
        ...(byPath.get(collectionOf(row)) ?? []).map(({ body }) => body),
        ...(OBJECT_SEEDS[`${apiVersion} ${kind}`] ?? []),
      ];
      const plan = message(messageName(apiVersion, kind)!);
      return bodies
        .slice(0, 8)
        .map((body) => seedOf(collectionOf(row), { metadata: {}, ...body, apiVersion, kind }, plan));
    });
  const widget = { ...WIDGET, apiVersion: 'growth.test/v1', kind: 'Widget', metadata: {} };
  const custom = seedOf(
    '/apis/growth.test/v1/namespaces/default/widgets',
    widget,
    message(messageName('v1', 'Binding')!),
  );
  const raw = message(messageName('apps/v1', 'ControllerRevision')!).fields.find(({ name }) => name === 'data')!;
  custom.places.push([{ path: ['spec', 'free'], field: raw }]);
  return [...kinds.filter((seeds) => seeds.length > 0), [custom]];
}

const VERBS = ['create', 'update', 'merge', 'strategic', 'json', 'apply', 'scale', 'bind', 'delete'] as const;
const index = fc.noBias(fc.nat());

export const writes = fc.record({
  kind: index,
  seed: index,
  type: index,
  place: index,
  value: index,
  key: index,
  verb: fc.constantFrom(...VERBS, 'create', 'create', 'update'),
  encoding: fc.constantFrom('json', 'yaml', 'vnd.kubernetes.protobuf'),
});
export type Write = typeof writes extends fc.Arbitrary<infer T> ? T : never;

const pick = <T>(items: readonly T[], at: number): T => items[at % items.length]!;

function withValue(tree: JsonValue | undefined, [step, ...rest]: Path, value: JsonValue): JsonValue {
  if (step === undefined) return value;
  if (typeof step === 'string') {
    const members = isObject(tree) ? tree : {};
    return { ...members, [step]: withValue(members[step], rest, value) };
  }
  const [first, ...others] = Array.isArray(tree) ? tree : [];
  return [withValue(first, rest, value), ...others];
}

/** Undefined if protobuf cannot carry the object. */
function bodyOf(object: JsonValue, encoding: string): string | Uint8Array | undefined {
  if (!encoding.endsWith('protobuf')) return jsonText(object);
  try {
    const { apiVersion, kind } = object as KubeObject;
    return encodeProtobuf(object as KubeObject, apiVersion!, kind!);
  } catch {
    return undefined;
  }
}

export type Api = (request: Request) => Promise<Response>;

/** Returns the kind, if the server has accepted the write. */
export async function perform(api: Api, kinds: Seed[][], write: Write, name: string): Promise<string | undefined> {
  const send = async (
    method: string,
    path: string,
    type: string,
    object: JsonValue,
  ): Promise<KubeObject | undefined> => {
    const body = bodyOf(object, type);
    const headers = { 'content-type': `application/${type}` };
    const response = await api(new Request(`https://test${path}`, { method, headers, body: body ?? '' }));
    const text = await response.text();
    return response.ok ? (parseTree(text) as KubeObject) : undefined;
  };
  const { verb, encoding } = write;
  const only = { bind: /^Pod$/, scale: /^(Deployment|ReplicationController|StatefulSet|Widget)$/ }[verb as string];
  const {
    collection,
    object: seed,
    places,
  } = pick(
    pick(
      kinds.filter(([first]) => only?.test(first!.object.kind!) ?? true),
      write.kind,
    ),
    write.seed,
  );
  const { path, field } = pick(pick(places, write.type), write.place);
  const leaf = pick(VALUES[typeOf(field)]!, write.value);
  const key = field.resources ? 'cpu' : pick([...TEXTS, 'a', 'a', 'a'], write.key);
  const value = { one: leaf, list: [leaf], map: { [key]: leaf } }[field.label];
  const keepsName = /^(CustomResourceDefinition|IPAddress)$/.test(seed.kind!);
  const valid = { ...seed, metadata: { ...seed.metadata, ...(!keepsName && { name }) } };
  const change = async (): Promise<unknown> => {
    if (verb === 'create') return send('POST', collection, encoding, withValue(valid, path, value));
    const kept = {
      ...valid,
      metadata: { ...valid.metadata, finalizers: ['example.com/a'], generation: 2n ** 63n - 1n },
    };
    const stored = await send('POST', collection, 'json', verb === 'delete' ? kept : valid);
    if (stored === undefined) return undefined;
    const own = `${collection}/${stored.metadata.name}`;
    const target = `${own}${path[0] === 'status' ? '/status' : ''}?fieldManager=test`;
    const changed = withValue(stored, path, value) as JsonObject;
    const part = { [path[0]!]: changed[path[0]!]! };
    const [integer, text] = [pick(INTEGERS, write.value), pick(TEXTS, write.value)];
    const binding = { metadata: { name, labels: { [key]: text } }, target: { name: pick(TEXTS, write.place) } };
    return {
      update: () => send('PUT', target, encoding, changed),
      merge: () => send('PATCH', target, 'merge-patch+json', part),
      strategic: () => send('PATCH', target, 'strategic-merge-patch+json', part),
      json: () =>
        send('PATCH', target, 'json-patch+json', [{ op: 'add', path: `/${path[0]}`, value: part[path[0]!]! }]),
      apply: () => send('PATCH', `${target}&force=true`, 'apply-patch+yaml', withValue(valid, path, value)),
      scale: () => send('PATCH', `${own}/scale`, 'merge-patch+json', { spec: { replicas: integer } }),
      bind: () => send('POST', `${own}/binding`, encoding, { apiVersion: 'v1', kind: 'Binding', ...binding }),
      delete: () => send('DELETE', own, 'json', { gracePeriodSeconds: integer }),
    }[verb]();
  };
  return (await change()) === undefined ? undefined : seed.kind;
}

export const collectionsOf = (kinds: Seed[][]): string[] => kinds.map(([first]) => first!.collection);
