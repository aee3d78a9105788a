/** Cases for the fields of every kind. */
import type { Json, Sample } from '../corpus.ts';
import type { Filler } from '../fillers.ts';
import { type Kind, NAME, schemaFor } from '../kinds.ts';
import { fill, type Place, type Places, pathText } from '../places.ts';
import { sample } from '../random.ts';
import { Grown, ROUTES, type Route, write } from '../routes.ts';
import type { Case } from '../search.ts';

type RouteName = keyof typeof ROUTES;

const OTHER_ROUTES = Object.keys(ROUTES).filter((name) => name !== 'write') as RouteName[];

function caseOf(kind: Kind, place: Place, filler: Filler, route: RouteName): Case {
  return {
    id: `${kind.id} ${pathText(place.path)} | ${filler.name} | ${route}`,
    most: filler.most,
    screened: filler !== place.fillers[0] && (place.shape === 'string' || filler.name.startsWith('key ')),
    steps: (n) => (ROUTES[route] as Route).steps(new Grown(kind, place, (shift) => filler.json(n, shift))),
  };
}

/**
 * Every filler goes by `write`. The other routes run code that mostly does not depend on the field, so they all get the
 * first place of each shape in each kind, and the seed chooses one of them for every other place.
 */
export function* objectCases(kinds: readonly Kind[], places: Places, seed: string): Generator<Case> {
  for (const kind of kinds) {
    const routes = OTHER_ROUTES.filter((name) => ROUTES[name].applies(kind));
    const shapes = new Set<string>();
    for (const place of places.of(kind.id, kind.schema, kind.seeds)) {
      for (const filler of place.fillers) yield caseOf(kind, place, filler, 'write');
      const isBroad = !shapes.has(place.shape + (place.merged ?? '')) || (!kind.isBuiltIn && place.shape !== 'string');
      const isTypeField = ['apiVersion', 'kind'].includes(String(place.path[0]));
      if (!isTypeField) shapes.add(place.shape + (place.merged ?? ''));
      const chosen = isBroad && !isTypeField ? routes : sample(routes, 1, seed, (name) => name + pathText(place.path));
      for (const route of chosen) yield caseOf(kind, place, place.fillers[0]!, route);
    }
  }
}

/** Subresources that take a kind of their own, such as Scale and Eviction, and the options of a delete. */
export function* subresourceCases(kinds: readonly Kind[], corpus: readonly Sample[], places: Places): Generator<Case> {
  for (const parent of kinds) {
    const bodies = Object.entries(parent.subresources)
      .filter(([, { kind }]) => kind !== parent.kind && !kind.endsWith('Options'))
      .map(([name, { kind, group, version, verbs }]) => {
        const apiVersion = group ? `${group}/${version}` : parent.apiVersion;
        return { suffix: `/${name}`, apiVersion, kind, method: verbs.includes('create') ? 'POST' : 'PUT' };
      });
    if (parent.kind === 'Pod')
      bodies.unshift({ suffix: '', apiVersion: 'v1', kind: 'DeleteOptions', method: 'DELETE' });
    for (const { suffix, apiVersion, kind, method } of bodies) {
      const schema = schemaFor(apiVersion, kind);
      const samples = corpus.filter((one) => one.body && one.method === method && one.path.endsWith(suffix));
      for (const { body, accepted } of samples) places.learn(kind, schema, body, accepted);
      const seeds = [...samples.filter(({ accepted }) => accepted).map(({ body }) => body), {}].map((body): Json => {
        return { ...body, apiVersion, kind, ...(suffix !== '' && { metadata: { name: NAME } }) };
      });
      for (const { path, shape, fillers, document } of places.of(kind, schema, seeds))
        for (const { name, json, most } of fillers)
          yield {
            id: `${apiVersion} ${kind} ${pathText(path)} | ${name} | ${parent.resource}${suffix}`,
            most,
            screened: shape === 'string' && name !== fillers[0]!.name,
            steps: (n) => [
              write('create the seed', 'POST', parent.collection, parent.seeds[0]),
              write(method, method, `${parent.collection}/${NAME}${suffix}`, fill(document, json(n))),
            ],
          };
    }
  }
}
