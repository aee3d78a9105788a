// The layers of the source tree, lowest first. A module may import only from entries before its own; type imports count.
const layers = {
  'storage client': ['util', 'protocol', 'keyspace'],
  'API types': ['api', 'status', 'meta'],
  'API machinery': ['codec', 'cel', 'certificates', 'extensions', 'apply', 'validation', 'printers'],
  services: ['outbound', 'request', 'config', 'metrics', 'tenants'],
  filters: ['policy', 'audit', 'flowcontrol', 'authz', 'authn'],
  'object handling': ['context', 'resources', 'admission'],
  handlers: ['nodes', 'proxy', 'aggregation', 'discovery', 'registry', 'bootstrap', 'management', 'routes'],
  entry: ['app', 'server', 'controllers', 'deployment', 'worker', 'isolating-worker'],
  'local programs': ['egress', 'local', 'cli'],
  browser: ['console'],
};

const order = Object.values(layers).flat();
const src = (names) => `^src/(${names.join('|')})(/|\\.ts$)`;
const forbid = (name, from, to) => ({ name, severity: 'error', from, to });
const upTo = (name) => order.slice(0, order.indexOf(name) + 1);
const CONTROL_LOOPS = '^durable-objects/control-loops/';

export default {
  forbidden: [
    forbid('cycle', {}, { circular: true }),
    forbid('folder-without-layer', { path: '^src/', pathNot: src(order) }, {}),
    forbid('source-imports-test', {}, { path: '^test/' }),
    ...order.map((name) =>
      forbid(`upward-from-${name}`, { path: src([name]) }, { path: '^src/', pathNot: src(upTo(name)) }),
    ),
    forbid('api-imports-durable-object', { path: src(upTo('controllers')) }, { path: '^durable-objects/' }),
    forbid('upward-from-control-loops', { path: CONTROL_LOOPS }, { path: '^src/', pathNot: src(upTo('controllers')) }),
    forbid(
      'replica-imports-api',
      { path: '^durable-objects/', pathNot: CONTROL_LOOPS },
      { path: ['^src/', CONTROL_LOOPS], pathNot: src(upTo('protocol')) },
    ),
    forbid(
      'upward-from-pure-core',
      { path: '^durable-objects/(raft|keyspace)/' },
      { path: '^durable-objects/', pathNot: '^durable-objects/$1/' },
    ),
    forbid('upward-from-replica', { path: '^durable-objects/replica/' }, { path: '^durable-objects/[^/]+$' }),
  ],
  // The parser cannot read JSX. Biome checks the console for cycles, and tsc keeps other folders from importing its views.
  options: { parser: 'swc', includeOnly: '^(src|durable-objects|test)/(?!.*\\.tsx$)' },
};
