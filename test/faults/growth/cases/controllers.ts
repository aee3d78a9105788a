/** Cases that grow the lists and maps of stored objects, and run the controllers until they have settled. */
import { isJson, type Json } from '../corpus.ts';
import type { Filler } from '../fillers.ts';
import type { Kind } from '../kinds.ts';
import { fill, type Path, type Place, type Places, pathText, valueAt } from '../places.ts';
import type { Labels, Step } from '../protocol.ts';
import { PATCH_TYPES, write } from '../routes.ts';
import { SCENES } from '../scenes.ts';
import type { Case } from '../search.ts';

/** With its managed fields, most objects of this size can still be stored. */
const LIMIT = 600_000;
const SMALLEST = 10_000;
/** The others are made to be rejected, and so reach no controller. */
const FILLERS = ['distinct', 'qualified', 'duplicates', 'all lists', 'its lists'];

interface Member {
  kind: Kind;
  object: Json;
}

interface Growth {
  member: Member;
  place: Place;
  filler: Filler;
}

const nameOf = ({ metadata }: Json): string => String((metadata as Json).name);
const settle = (name: string): Step => ({ name, action: 'settle' });

/** The grown value keeps what the object had there, which is what relates it to the others. */
function grownValue({ member, place, filler }: Growth, n: number): unknown {
  const [own, more] = [valueAt(member.object, place.path), JSON.parse(filler.json(n))];
  if (Array.isArray(own)) return [...more, ...own];
  return isJson(own) ? { ...more, ...own, ...(place.shape === 'lists' && listsOf(more)) } : more;
}

const listsOf = (value: Json): Json =>
  Object.fromEntries(Object.entries(value).filter(([, one]) => Array.isArray(one)));

function grownObject(member: Member, growths: readonly Growth[], n: number): Json {
  const [first, second] = growths.filter((growth) => growth.member === member);
  if (first === undefined) return member.object;
  const object = JSON.parse(fill(first.place.document, JSON.stringify(grownValue(first, n))));
  if (second === undefined) return object;
  const { path } = second.place;
  (valueAt(object, path.slice(0, -1)) as Json)[path.at(-1)!] = grownValue(second, n);
  return object;
}

function stepsOf(scene: readonly Member[], growths: readonly Growth[], n: number): Step[] {
  const pathOf = ({ kind, object }: Member): string => `${kind.collection}/${nameOf(object)}`;
  const creations = scene.flatMap((member) => {
    const { kind } = member;
    const { status, ...object } = grownObject(member, growths, n);
    const create = write(`create ${kind.kind}`, 'POST', kind.collection, object);
    if (status === undefined || kind.subresources.status === undefined) return [create];
    return [
      create,
      write(`status of ${kind.kind}`, 'PATCH', `${pathOf(member)}/status`, { status }, PATCH_TYPES.merge),
    ];
  });
  const deletion = { name: 'delete', method: 'DELETE', path: pathOf(growths[0]?.member ?? scene[0]!) };
  return [...creations, settle('settle'), deletion, settle('settle after the deletion')];
}

function caseOf(name: string, scene: readonly Member[], ...growths: Growth[]): Case {
  const places = growths.map(
    ({ member: { kind, object }, place }) => `${kind.id} ${nameOf(object)} ${pathText(place.path)}`,
  );
  return {
    id: `${places.join(' and ')} | ${growths.map(({ filler }) => filler.name).join(' and ')} | settle ${name}`,
    limit: LIMIT,
    smallest: SMALLEST,
    settles: true,
    steps: (n) => stepsOf(scene, growths, n),
  };
}

const scenesOf = (kinds: readonly Kind[]): [string, Member[]][] =>
  Object.entries(SCENES).map(([name, objects]) => [
    name,
    objects.map((object) => ({ kind: kinds.find(({ id }) => id === `${object.apiVersion} ${object.kind}`)!, object })),
  ]);

/** The scenes as they are. */
export const sceneSeeds = (kinds: readonly Kind[]): Step[][] =>
  scenesOf(kinds).map(([, scene]) => stepsOf(scene, [], 0).filter(({ body }) => body !== undefined));

const growthsOf = (member: Member, places: readonly Place[]): Growth[] =>
  places.flatMap((place) =>
    place.fillers.filter(({ name }) => FILLERS.includes(name)).map((filler) => ({ member, place, filler })),
  );

const isWithin = (inner: Path, outer: Path): boolean => outer.every((step, i) => inner[i] === step);

/** Two lists at once, for code that compares one with the other. */
function* pairsOf(growths: readonly Growth[]): Generator<Growth[]> {
  const lists = growths.filter(({ place, filler }) => place.shape === 'list' && filler === place.fillers[0]);
  for (const [i, a] of lists.entries())
    for (const b of lists.slice(i + 1))
      if (a.member !== b.member || !isWithin(b.place.path, a.place.path)) yield [a, b];
}

/**
 * In a scene, every list and map that its objects have is grown, and every pair of such lists. Each other one is grown once:
 * in the first scene that has its type, or else in a lone object with the labels that a new cluster's own objects select.
 */
export function* controllerCases(kinds: readonly Kind[], places: Places, labels: Labels): Generator<Case> {
  const visited = new Set<string>();
  for (const [name, scene] of scenesOf(kinds)) {
    const present = scene.flatMap((member) =>
      growthsOf(member, [...places.within(member.kind.id, member.kind.schema, member.object)]),
    );
    for (const growth of present) yield caseOf(name, scene, growth);
    for (const pair of pairsOf(present)) yield caseOf(name, scene, ...pair);
    for (const member of scene) {
      const { kind, object } = member;
      const isNew = ({ path, shape }: Place): boolean => shape === 'lists' || valueAt(object, path) === undefined;
      for (const growth of growthsOf(member, [...places.of(kind.id, kind.schema, [object], visited)].filter(isNew)))
        yield caseOf(name, scene, growth);
    }
  }
  for (const kind of kinds.filter(({ isBuiltIn, verbs }) => isBuiltIn && verbs.includes('delete'))) {
    const seeds = kind.seeds.map((seed) => ({ ...seed, metadata: { ...(seed.metadata as Json), labels } }));
    for (const place of places.of(kind.id, kind.schema, seeds, visited)) {
      const member = { kind, object: place.document };
      for (const growth of growthsOf(member, [place])) yield caseOf('alone', [member], growth);
    }
  }
}
