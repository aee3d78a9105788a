/** A container node with the Gateway API, and the charts' commands. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Visitor } from '../../support/ingress.ts';
import { Workplace } from '../support.ts';
import { type ChartName, chartPath } from './charts.ts';
import { APPLICATIONS, archiveOf } from './images.ts';

export async function startWith(access: 'public' | 'private', ...charts: ChartName[]) {
  const place = new Workplace();
  await place.serve(`gunwale start --port=0 --nodes 1 --ingress ${access} --gateway-api`);
  await place.run(`gunwale image load ${charts.map(archiveOf).join(' ')}`);
  return { place, visitor: new Visitor(readFileSync(join(place.folder, '.gunwale/pki/ca.crt'), 'utf8')) };
}

/** A script that installs or upgrades the release of the chart's name, and prints the server's warnings too. */
export const install = (name: ChartName, ...values: string[]): string =>
  `helm upgrade --install ${name} ${chartPath(name)} --wait --hide-notes 2>&1 \\
    --set '${[`image.tag=${APPLICATIONS[name].tag}`, ...values].join(',')}'\n`;

/** It ends in a slash. */
export const urlOf = async (place: Workplace, route: string): Promise<string> =>
  new URL(await place.run(`gunwale cluster hostname default httproute/${route} --url`)).href;

interface Route {
  metadata: { generation: number };
  spec: {
    parentRefs: object[];
    rules: { filters?: { type: string }[]; backendRefs: { name: string; weight: number }[] }[];
  };
  status?: {
    parents: { parentRef: object; conditions: { type: string; status: string; observedGeneration: number }[] }[];
  };
}

export const routeOf = async (place: Workplace, name: string): Promise<Route> =>
  JSON.parse(await place.run(`kubectl get httproute ${name} -o json`));

/** Those that are true of the current generation. As in Flagger, an entry counts only if it repeats its parent exactly. */
export const conditionsOf = ({ metadata, spec, status }: Route): string[] =>
  (status?.parents ?? [])
    .filter(({ parentRef }) => isDeepStrictEqual(parentRef, spec.parentRefs[0]))
    .flatMap(({ conditions }) => conditions)
    .filter(({ status, observedGeneration }) => status === 'True' && observedGeneration === metadata.generation)
    .map(({ type }) => type)
    .sort();

export const SERVED = ['Accepted', 'ResolvedRefs'];
export const HONORED = [...SERVED, 'gunwale.dev/Honored'];
