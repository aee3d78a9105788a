/** Cases for a cluster's settings, and for the parts of a snapshot file around its objects. */
import type { Json } from '../corpus.ts';
import { fill, type Places, pathText, schemaOf } from '../places.ts';
import { CLUSTER, type Step, SYSTEM } from '../protocol.ts';
import { asUser, CREATE_POD, write } from '../routes.ts';
import { BODY_LIMIT, type Case, MIB } from '../search.ts';
import { SETTINGS_SEEDS } from '../seeds.ts';

const CLUSTERS = 'tenancy.gunwale.dev/v1/clusters';
const CLUSTER_HEAD =
  '{"apiVersion":"tenancy.gunwale.dev/v1","kind":"Cluster","metadata":{"name":"a"},"spec":{"settings":';

function* casesOf(
  name: string,
  seeds: readonly Json[],
  places: Places,
  limit: number,
  steps: (text: string) => Step[],
): Generator<Case> {
  const seen = new Set<string>();
  for (const [i, seed] of seeds.entries()) {
    const schema = schemaOf(seed);
    places.learn(`${name} ${i}`, schema, seed, true);
    for (const { path, shape, fillers, document } of places.of(`${name} ${i}`, schema, [seed])) {
      if (seen.has(pathText(path))) continue;
      seen.add(pathText(path));
      for (const filler of fillers)
        yield {
          id: `${name} ${pathText(path)} | ${filler.name} | store`,
          limit,
          most: filler.most,
          screened: filler !== fillers[0] && shape !== 'list',
          steps: (n) => steps(fill(document, filler.json(n))),
        };
    }
  }
}

export function settingsCases(defaults: Json, places: Places): Iterable<Case> {
  // One section at a time, because a default that the schema transformed is not valid input.
  const sections = Object.entries(defaults).flatMap(([name, value]): Json[] =>
    name === 'admission'
      ? Object.entries(value as Json).map(([plugin, own]) => ({ [name]: { [plugin]: own } }))
      : [{ [name]: value }],
  );
  const seeds = [...SETTINGS_SEEDS, ...sections];
  return casesOf('settings', seeds, places, MIB, (body) => [
    write('create a Cluster', 'POST', `${SYSTEM}/apis/${CLUSTERS}?dryRun=All`, `${CLUSTER_HEAD}${body}}}`),
    { name: 'store', action: 'settings', body },
    asUser(CREATE_POD),
    { name: 'unknown token', path: `${CLUSTER}/api`, headers: { authorization: 'Bearer a.b.c' } },
  ]);
}

export function snapshotFileCases(places: Places): Iterable<Case> {
  const header = {
    format: 'gunwale-snapshot',
    version: 1,
    cluster: 'a',
    createdAt: '2026-01-01T00:00:00.000Z',
    revision: 500,
    settings: { serviceClusterIPRange: '10.0.0.0/24' },
  };
  const metadata = {
    name: 'a',
    namespace: 'default',
    uid: 'a',
    labels: { 'a.io/b': 'c' },
    ownerReferences: [{ uid: 'a' }],
  };
  const line = {
    resource: 'widgets',
    definition: { generation: 1, selectableFields: ['spec.color'] },
    object: { apiVersion: 'example.com/v1', kind: 'Widget', metadata, spec: { color: 'red' } },
  };
  const upload = (...lines: string[]): Step[] => [{ name: 'upload', action: 'upload', body: lines.join('\n') }];
  return [
    ...casesOf('snapshot header', [header], places, BODY_LIMIT, (text) => upload(text, JSON.stringify(line))),
    ...casesOf('snapshot line', [line], places, BODY_LIMIT, (text) => upload(JSON.stringify(header), text)),
  ];
}
