/** All cases, by family. */
import { celCases } from './cases/cel.ts';
import { controllerCases, sceneSeeds } from './cases/controllers.ts';
import { headerCases, queryCases } from './cases/http.ts';
import { objectCases, subresourceCases } from './cases/objects.ts';
import { schemaCases } from './cases/schemas.ts';
import { settingsCases, snapshotFileCases } from './cases/settings.ts';
import { syntaxCases } from './cases/syntax.ts';
import { readCorpus } from './corpus.ts';
import { readKinds } from './kinds.ts';
import { Places } from './places.ts';
import type { Facts, Labels, Step } from './protocol.ts';
import { write } from './routes.ts';
import type { Case } from './search.ts';
import { SETTINGS_SEEDS } from './seeds.ts';

export interface Plan {
  families: Record<string, Case[]>;
  /** Must be accepted, or the cases that grow them would only exercise an early refusal. */
  seeds: Step[];
  /** The same for the target with controllers. */
  scenes: Step[][];
}

export async function plan(facts: Facts, checkout: string, seed: string, selected: Labels = {}): Promise<Plan> {
  const corpus = await readCorpus();
  const places = new Places();
  const kinds = readKinds(corpus, facts, places);
  const objects = [
    ...schemaCases(places),
    ...objectCases(kinds, places, seed),
    ...subresourceCases(kinds, corpus, places),
  ];
  return {
    families: {
      objects: objects.filter(({ screened }) => !screened),
      strings: objects.filter(({ screened }) => screened),
      http: [...headerCases(corpus, checkout), ...queryCases(corpus, checkout)],
      syntax: syntaxCases(),
      cel: [...celCases(facts.functions)],
      settings: [...settingsCases(facts.settings, places), ...snapshotFileCases(places)],
      controllers: [...controllerCases(kinds, places, selected)],
    },
    scenes: sceneSeeds(kinds),
    seeds: [
      ...kinds.map(({ id, collection, seeds }) => write(id, 'POST', collection, seeds[0])),
      ...SETTINGS_SEEDS.map((settings): Step => {
        return { name: `settings ${Object.keys(settings)}`, action: 'settings', body: JSON.stringify(settings) };
      }),
    ],
  };
}
