// The layers of the source tree, lowest first. A module may import only from entries before its own; type imports count.
const within = (folder, names) => names.map((name) => `${folder}/${name}`);
const order = [
  'util',
  'protocol',
  ...within('keyspace', ['shared', 'routing', 'client', 'layers', 'admin', 'combine', 'connect']),
  ...within('machinery', ['api', 'status', 'meta']),
  ...within('machinery', ['codec', 'cel', 'certificates', 'extensions', 'apply', 'validation', 'printers']),
  // Services, filters, object handling, handlers, and the pipeline that joins them.
  ...within('apiserver', ['outbound', 'request', 'config', 'metrics', 'tenants']),
  ...within('apiserver', ['policy', 'audit', 'flowcontrol', 'authz', 'authn']),
  ...within('apiserver', ['context', 'resources', 'admission']),
  ...within('apiserver', ['nodes', 'proxy', 'ingress', 'aggregation', 'discovery', 'registry', 'bootstrap']),
  ...within('apiserver', ['routes', 'app', 'server']),
  'management',
  'controllers/runtime',
  'controllers',
  'deployment',
  'worker',
  'isolating-worker',
  'egress',
  'local',
  'cli',
  'testing',
  'action',
  'console',
];

/** The folders of `durable-objects/replica`, lowest first. */
const replicaOrder = ['sql', 'driver', 'operations', 'object'];

const src = (names) => `^src/(${names.join('|')})(/|\\.ts$)`;
const forbid = (name, from, to) => ({ name, severity: 'error', from, to });
const upTo = (name) => order.slice(0, order.indexOf(name) + 1);
const replica = (names) => `^durable-objects/replica/(${names.join('|')})/`;
const CONTROL_LOOPS = '^durable-objects/control-loops/';

// Each module belongs to one runtime. Node.js and the browser may share the Worker's modules below the controllers.
const LOCAL_WORKER = '^src/local/worker/';
const WORKER = [src(upTo('isolating-worker')), LOCAL_WORKER, '^durable-objects/'];
const WORKER_ONLY = [
  src(['controllers', 'deployment', 'worker', 'isolating-worker']),
  LOCAL_WORKER,
  '^durable-objects/',
];
const NODE = { path: src(['egress', 'local', 'cli', 'testing', 'action']), pathNot: LOCAL_WORKER };
const BROWSER = src(['console']);
/** The modules of Node.js that the Worker uses, all of which workerd provides. */
const IN_WORKERD = '^(node:)?(async_hooks|buffer|crypto|net|util|zlib)$';
const packages = (names) => `(^|/)node_modules/(${names.join('|')})/`;
const NODE_PACKAGES = packages(['commander', 'esbuild', 'miniflare', 'workerd', 'wrangler', 'ws']);
const BROWSER_PACKAGES = packages(['@preact', 'preact', 'uplot']);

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
    forbid('folder-without-layer', { path: '^durable-objects/replica/', pathNot: replica(replicaOrder) }, {}),
    ...replicaOrder
      .slice(0, -1)
      .map((name, index) =>
        forbid(
          `upward-from-replica/${name}`,
          { path: replica([name]) },
          { path: replica(replicaOrder.slice(index + 1)) },
        ),
      ),

    forbid('worker-imports-node', { path: WORKER }, { dependencyTypes: ['core'], pathNot: IN_WORKERD }),
    forbid('worker-imports-node', { path: WORKER }, NODE),
    forbid('worker-imports-node', { path: WORKER }, { path: NODE_PACKAGES }),
    forbid('action-imports-package', { path: src(['action']) }, { path: 'node_modules/', reachable: true }),
    forbid('node-imports-worker', NODE, { path: [...WORKER_ONLY, '^cloudflare:'] }),
    forbid('shared-imports-worker', { path: src(upTo('management')) }, { path: '^cloudflare:' }),
    forbid('server-imports-browser', { pathNot: BROWSER }, { path: BROWSER_PACKAGES }),
    forbid(
      'browser-imports-server',
      { path: BROWSER },
      { path: [...WORKER_ONLY, NODE.path, NODE_PACKAGES, '^cloudflare:'] },
    ),
    forbid('browser-imports-node', { path: BROWSER }, { dependencyTypes: ['core'] }),
  ],
  options: {
    parser: 'swc',
    doNotFollow: 'node_modules',
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'node', 'default'] },
  },
};
