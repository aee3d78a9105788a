/** The keys of the caches of storage, lists and discovery. */
import type { Guard } from '../guards.ts';

const KEYSPACE = 'test/unit/keyspace/caches.guards.test.ts';
const LISTS = 'test/unit/apiserver/registry/shared-lists.guards.test.ts';
const DOCUMENTS = 'test/unit/apiserver/aggregation/documents.guards.test.ts';
const TENANTS = 'test/unit/apiserver/tenants/caches.guards.test.ts';

const SELECTIONS = `${KEYSPACE} > concurrent lists share a read only if they select the same`;
const WATCHERS =
  'test/unit/durable-objects/keyspace/watch.test.ts > watch hub > gives every watcher exactly its events in order, whatever its credit';
const OWN_APIS = `${TENANTS} > a cluster serves only the built-in APIs that its own settings enable`;

const storage: Guard[] = [
  ...['prefix', 'selector', 'labels', 'fields', 'term', 'after', 'limit', 'keysOnly', 'consistency'].map((part) => ({
    guard: `lists share a read by ${part}`,
    file: 'src/keyspace/layers/shared-lists.ts',
    find: 'JSON.stringify(request)',
    replace: `JSON.stringify(request, (key, value) => (key === '${part}' ? undefined : value))`,
    test: part === 'consistency' ? `${KEYSPACE} > a linearizable list does not share a weaker read` : SELECTIONS,
  })),
  ...['after', 'limit', 'selector', 'term', 'keysOnly'].map((part) => ({
    guard: `admission's cache serves no list with ${part}`,
    file: 'src/keyspace/layers/admission-inputs.ts',
    find: 'isWhole(request)',
    replace: `isWhole({ ...request, ${part}: undefined })`,
    test: `${KEYSPACE} > admission's cached list serves only a list of the whole prefix`,
  })),
  {
    guard: "admission's cache serves only reads that are checked later",
    file: 'src/keyspace/layers/admission-inputs.ts',
    find: ' && consistency.nearby === true',
    replace: '',
    test: `${KEYSPACE} > admission's cached records serve only reads that the leader checks afterwards`,
  },
  {
    guard: 'the caches of storage are kept by cluster and shard',
    file: 'src/keyspace/layers/caches.ts',
    find: '  const own =',
    replace: '  memory = globalThis;\n  const own =',
    test: `${KEYSPACE} > each shard of each cluster has its own caches`,
  },
  {
    guard: "a cluster's memory is kept by shard",
    file: 'src/keyspace/routing/tenant-memory.ts',
    find: 'this.#shards.get(name)',
    replace: 'this.#shards.get(MAIN)',
    test: `${KEYSPACE} > each shard of each cluster has its own caches`,
  },
  {
    guard: 'each cluster has its own memory of shards',
    file: 'src/deployment/runtime.ts',
    find: '#memory = new',
    replace: '#memory = globalThis.memory ??= new',
    test: 'test/unit/apiserver/tenants/isolation.test.ts > each cluster has its own memory of its shards, which holds the cached records',
  },
  ...['prefix', 'selector'].map((part) => ({
    guard: `a replica does not group watches by their ${part} alone`,
    file: 'durable-objects/keyspace/watch-groups.ts',
    find: 'JSON.stringify([prefix, selector])',
    replace: `JSON.stringify([${part}])`,
    test: WATCHERS,
  })),
];

const FORM = 'mediaType, pretty, as, includeObject]';

const lists: Guard[] = [
  ...['mediaType', 'pretty', 'as', 'includeObject'].map((part) => ({
    guard: `lists share a body by ${part}`,
    file: 'src/apiserver/registry/list/list.ts',
    find: FORM,
    replace: FORM.replace(part, 'null'),
    test: `${LISTS} > each form of a list has its own body`,
  })),
  {
    guard: 'lists share a body only of the same records',
    file: 'src/apiserver/registry/list/list.ts',
    find: 'objectId(records), ',
    replace: '',
    test: `${LISTS} > a list shows what its own call of the conversion webhook gave`,
  },
  {
    guard: 'lists share a body only of the same definition',
    file: 'src/apiserver/registry/list/list.ts',
    find: 'objectId(this.#resource)',
    replace: 'this.#resource.custom?.generation',
    test: `${LISTS} > a request that outlasts its definition leaves no body for the next definition of that name`,
  },
  {
    guard: 'tables share a body only within a second',
    file: 'src/apiserver/registry/list/list.ts',
    find: 'metadata, second]',
    replace: 'metadata]',
    test: `${LISTS} > the ages in a table follow the clock`,
  },
];

const discovery: Guard[] = [
  {
    guard: 'OpenAPI bodies are cached by document',
    file: 'src/apiserver/discovery/openapi/routes.ts',
    find: '++lastDocumentId',
    replace: 'lastDocumentId',
    test: `${TENANTS} > OpenAPI shows a cluster's own schema of a definition that two clusters have`,
  },
  {
    guard: 'a catalog is reused only for the same definitions',
    file: 'src/apiserver/discovery/catalog.ts',
    find: ' || !same(rowsOf(catalog.custom), rows)',
    replace: '',
    test: `${TENANTS} > discovery lists a cluster's own definitions, as they are now`,
  },
  {
    guard: 'a catalog is reused only for the same APIServices',
    file: 'src/apiserver/discovery/catalog.ts',
    find: ' || !same(catalog.aggregated, others)',
    replace: '',
    test: 'test/unit/apiserver/discovery/catalog.test.ts > a catalog has the group versions of its own bundle, also where the custom resources are those of another',
  },
  {
    guard: 'the served APIs are cached by configuration',
    file: 'src/apiserver/config/served-apis.ts',
    find: '  let apis = cache.get(config);',
    replace: '  let apis = cache.get((cache.first ??= config));',
    test: OWN_APIS,
  },
  {
    guard: "an aggregated server's document is reused only for the same APIService",
    file: 'src/apiserver/aggregation/documents.ts',
    find: 'cached?.version === version ? cached : undefined',
    replace: 'cached?.version === version ? cached : cached && { ...cached, until: 0 }',
    test: `${DOCUMENTS} > an APIService that moves to another Service lists the resources of that one`,
  },
  {
    guard: 'the entity tag of OpenAPI 2 covers the aggregated group versions',
    file: 'src/apiserver/discovery/openapi/routes.ts',
    find: '[version.groupVersion, document]',
    replace: '[document]',
    test: `${DOCUMENTS} > the entity tag of OpenAPI 2 follows the group versions that are taken from a server`,
  },
];

export const guards: Guard[] = [...storage, ...lists, ...discovery];
