import type { Guard } from '../guards.ts';

const TESTS = 'test/unit/apiserver/registry/own-events.guards.test.ts';
const SELECTORS = `${TESTS} > watches with different field selectors on a changed definition`;
const EVERY_INPUT = `${TESTS} > encoded events > are shared only if every input is the same`;
const ONE_NAME = `${TESTS} > gives a watch of one name only that object from the stream of its collection, also when it reads late`;
const ENCODED = 'src/apiserver/registry/watch/encoded-events.ts';
const FEEDS = 'src/keyspace/layers/feeds.ts';

export const guards: Guard[] = [
  {
    guard: 'the key of encoded events has every record',
    file: ENCODED,
    find: '[events, ',
    replace: '[events[0], events.at(-1), changes.map(({ type }) => type), ',
    test: `${SELECTORS} > get their own initial events`,
  },
  {
    guard: 'the key of encoded events has their types',
    file: ENCODED,
    find: /\$\{type\} /,
    replace: '',
    test: `${SELECTORS} > get their own types of events`,
  },
  {
    guard: 'the key of encoded events tells the records of tenants apart',
    file: ENCODED,
    find: 'objectId(record)',
    replace: 'record.key + record.modRevision',
    test: EVERY_INPUT,
  },
  {
    guard: 'the key of encoded events has the resource in its version',
    file: ENCODED,
    find: 'objectId(resource)',
    replace: 'resource.resource',
    test: EVERY_INPUT,
  },
  {
    guard: 'the key of encoded events has the options of a table',
    file: ENCODED,
    find: ', format]',
    replace: ', format.mediaType, format.as]',
    test: EVERY_INPUT,
  },
  {
    guard: 'no name can spell the key of a feed with a selector',
    file: FEEDS,
    find: 'JSON.stringify([prefix, selector])',
    replace: "(selector ? prefix + ' ' + JSON.stringify(selector) : prefix)",
    test: `${TESTS} > keeps a watch for a name that spells a selector apart from the watches with that selector`,
  },
  {
    guard: 'the key of a feed has the selector',
    file: FEEDS,
    find: '[prefix, selector]',
    replace: '[prefix]',
    test: `${TESTS} > keeps watches with different selectors apart`,
  },
  {
    guard: 'the key of a feed has the namespace',
    file: FEEDS,
    find: '[prefix, selector]',
    replace: "[prefix.split('/', 3), selector]",
    test: `${TESTS} > keeps watches of different namespaces apart`,
  },
  {
    guard: 'the replica groups watches by selector',
    file: 'durable-objects/keyspace/watch-groups.ts',
    find: '([prefix, selector])',
    replace: '([prefix])',
    test: `${TESTS} > keeps watches with different selectors apart`,
  },
  {
    guard: 'the replica groups watches by prefix',
    file: 'durable-objects/keyspace/watch-groups.ts',
    find: '([prefix, selector])',
    replace: '([selector])',
    test: `${TESTS} > keeps watches of different namespaces apart`,
  },
  {
    guard: 'a watch of one name keeps its key when it joins the feed of a collection',
    file: 'src/keyspace/layers/shared-watches.ts',
    find: '    this.key = feed.interest.prefix === prefix ? undefined : prefix;\n',
    replace: '',
    test: ONE_NAME,
  },
  {
    guard: 'a feed hands a watch of one name only its events',
    file: 'src/keyspace/layers/feed.ts',
    find: 'for (const [key, events] of Map.groupBy(changes, ({ record }) => record.key)) woken += this.#give(key, events);',
    replace: 'for (const key of [...this.#idle.keys()]) woken += this.#give(key, changes);',
    test: ONE_NAME,
  },
  {
    guard: "a watch of one name reads only its events from a feed's log",
    file: 'src/keyspace/layers/feed-log.ts',
    find: 'record.key === key',
    replace: 'record.key.startsWith(key)',
    test: ONE_NAME,
  },
  {
    guard: 'a watch sends no event from after the change of its definition',
    file: 'src/apiserver/registry/watch/pump.ts',
    find: 'this.#upToLast(events)',
    replace: 'events',
    test: `${TESTS} > sends a slow reader nothing that was written after its definition changed`,
  },
  {
    guard: 'a watch ends when the watch of its definition is lost',
    file: 'src/apiserver/registry/watch/pump.ts',
    find: 'if (revision === undefined) this.#stop();',
    replace: 'if (revision === undefined) return;',
    test: `${TESTS} > ends a watch that can no longer learn of a change of its definition`,
  },
  {
    guard: 'a WebSocket message holds one protobuf event',
    file: 'src/apiserver/registry/watch/transports.ts',
    find: ': protobufEvents(bytes)',
    replace: ': [bytes]',
    test: `${TESTS} > encoded events > go over a WebSocket as one message each, which in protobuf has no length before it`,
  },
  {
    guard: 'a watch by a field confirms the definition that indexed its events',
    file: 'src/apiserver/registry/custom-fields.ts',
    find: 'whileUnchanged(stream, resource, { tenant, policy })',
    replace: 'stream',
    test: `${TESTS} > ends a watch by a field before it sends what a changed definition has indexed`,
  },
  {
    guard: 'a watch that the index only narrows confirms the definition too',
    file: 'src/apiserver/registry/custom-fields.ts',
    find: 'new FieldFilter(keyspace, resource, selector)',
    replace: 'new FieldFilter(ctx.keyspace, resource, selector)',
    test: `${TESTS} > ends a watch by a field before it sends what a new conversion webhook has indexed`,
  },
  {
    guard: 'a deletion does not prove that the definition is unchanged',
    file: 'src/apiserver/registry/watch/definition-watch.ts',
    find: " && event.type !== 'deleted'",
    replace: '',
    test: `${TESTS} > ends a watch by a field before it sends what a changed definition has indexed`,
  },
  {
    guard: 'an object of another generation does not prove that the definition is unchanged',
    file: 'src/apiserver/registry/watch/definition-watch.ts',
    find: ' && event.record.meta.tag.schema === generation',
    replace: '',
    test: `${TESTS} > ends a watch by a field before it sends what a changed definition has indexed`,
  },
  {
    guard: 'a watch by a field gets the deletions of a definition that is gone',
    file: 'src/apiserver/registry/watch/definition-watch.ts',
    find: ' && compiled.has(definitionKey(resource))',
    replace: '',
    test: `${TESTS} > sends a slow watch by a field the deletions that its definition took along`,
  },
];
