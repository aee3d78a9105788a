/**
 * Writes every table into a folder. main.ts runs this inside a network namespace, because kube-apiserver dials the
 * addresses that the samples name.
 * usage: derive.ts VERSION PROGRAMS MODULE FOLDER
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { format, formatSorted } from './format.ts';
import { INTERNAL_TYPE_ROOTS } from './inputs/internal-types.ts';
import { API_GATES, FIELD_GATES, RUNTIME_CONFIG } from './inputs/optional-apis.ts';
import { inspect } from './inspect.ts';
import { mapValues, sortKeys } from './json.ts';
import type { Output } from './outputs.ts';
import type { Release } from './release.ts';
import { type ControlPlane, withControlPlane } from './server/control-plane.ts';
import { readDiscovery } from './server/discovery.ts';
import { readEtcd } from './server/etcd.ts';
import { readOpenApi } from './server/openapi.ts';
import { createSamples } from './server/samples.ts';
import { bootstrapTable } from './tables/bootstrap.ts';
import { columnsTable } from './tables/columns.ts';
import { enablingFlag, featuresTable, type Gates } from './tables/features.ts';
import { fieldOrderTable } from './tables/field-order.ts';
import { fieldSelectorsTable } from './tables/field-selectors.ts';
import { observedTable } from './tables/observed.ts';
import { operationsTable } from './tables/operations.ts';
import { parameterNamesTable } from './tables/parameter-names.ts';
import { resourcesTable } from './tables/resources.ts';
import { strategiesTable } from './tables/strategies.ts';
import { typesTable } from './tables/types.ts';
import { validationsTable } from './tables/validations.ts';

const [version = '', programs = '', module = '', folder = ''] = process.argv.slice(2);
const release: Release = { version, programs, module };

function save(name: Output, text: string): void {
  writeFileSync(join(folder, name), text);
  console.log(`derived ${name}`);
}

/** For the tables whose fields are in Go's order, which inspect prints as lists of pairs. */
async function inspectFields(...args: string[]): Promise<unknown> {
  const types = await inspect<Record<string, [string, unknown][]>>(release, ...args);
  return mapValues(sortKeys(types), (fields) => Object.fromEntries(fields));
}

async function fromSource(gates: Gates): Promise<void> {
  save('features.json', format(featuresTable(gates, version), 1));
  save('protobuf.json', formatSorted(await inspect(release, 'protobuf'), 2));
  save('gotypes.json', format(await inspectFields('go-types'), 1, { spaced: true }));
  save('internal-types.json', format(await inspectFields('internal-types', ...INTERNAL_TYPE_ROOTS), 1));
}

async function fromDefaultServer({ client }: ControlPlane): Promise<void> {
  save('bootstrap.json', formatSorted(await bootstrapTable(client), 2));
}

async function fromServerWithAllApis({ client, etcdUrl, authority, flags }: ControlPlane, gates: Gates): Promise<void> {
  // The samples add API groups, so discovery and OpenAPI are read first.
  const discovery = await readDiscovery(client);
  const openApi = await readOpenApi(client, discovery);
  const types = typesTable(openApi);
  save('types.json', formatSorted(types, 2));
  save('validations.json', format(validationsTable(module, types.definitions), 1));
  save('operations.json', formatSorted(operationsTable(openApi), 2));
  save('parameter-names.json', format(parameterNamesTable(openApi), 1, { spaced: true }));
  save('fieldorder.json', format(fieldOrderTable(await inspect(release, 'field-order'), types.definitions), 1));

  const samples = await createSamples(client, discovery, authority);
  save('resources.json', format(resourcesTable(discovery, samples, await readEtcd(etcdUrl)), 4));
  save('tables.json', formatSorted(await columnsTable(client, discovery), 1));
  save('fieldselectors.json', formatSorted(await fieldSelectorsTable(client, discovery, types.definitions), 1));
  save('observed.json', formatSorted(await observedTable(client, samples), 1));

  // inspect binds a secure port though it serves nothing. A repeated flag adds to, or overrides, the earlier one.
  const ownFlags = [...flags, enablingFlag(gates, FIELD_GATES), '--secure-port=26444'];
  const strategies = await inspect<Record<string, unknown>>(release, 'strategies', ...ownFlags);
  save('metadata-strategies.json', formatSorted(strategiesTable(strategies, discovery), 1));
}

async function main(): Promise<void> {
  const gates = await inspect<Gates>(release, 'features');
  await fromSource(gates);
  await withControlPlane(release, folder, [], fromDefaultServer);
  const allApis = [`--runtime-config=${RUNTIME_CONFIG}`, enablingFlag(gates, API_GATES)];
  await withControlPlane(release, folder, allApis, (controlPlane) => fromServerWithAllApis(controlPlane, gates));
  save('defaults.json', formatSorted(await inspect(release, 'defaults', join(folder, 'types.json')), 2));
}

// Exiting, unlike the default action of a signal, runs the handlers that stop the servers.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(130));
try {
  await main();
} catch (error) {
  console.error((error as Error).message);
  process.exit(1);
}
