import { KEY_HEADER } from '../../apiserver/outbound/egress-protocol.ts';
import { COMPATIBILITY_DATE, COMPATIBILITY_FLAGS } from '../../protocol/compatibility.ts';
import { LOOPS_NAMESPACE_KEY, REPLICA_NAMESPACE_KEY } from '../data/object-files.ts';
import type { Addresses } from '../transport/transport.ts';
import type { ProcessPlan } from './layout.ts';
import { listenersOf } from './layout.ts';

/** In the build folder, and beside the configuration. */
export const CLUSTER_SCRIPT = 'cluster.txt';
/**
 * Small nurseries (MB) and a heap that begins small and doubles at most between two collections: what a burst of large
 * responses leaves behind is given back early. With a nursery of 4 MB, a streamed list leaves 20 MiB more of dead buffers. Steps
 * of 20 % cost a `get` a fifth more processor time and save 7 MiB.
 */
const V8_FLAGS = ['--max-semi-space-size=2', '--initial-old-space-size=2', '--heap-growing-percent=100'];
/**
 * A process of replicas alone: a small heap whose garbage holds much native memory (sockets, requests), which the engine
 * does not see. Collected early, it stays small: with 333 watches and 100 MB written it grows by 75 MiB instead of 120.
 */
const REPLICA_V8_FLAGS = [
  '--max-semi-space-size=1',
  '--initial-old-space-size=2',
  '--heap-growing-percent=10',
  '--optimize-for-size',
];
const TUNNEL_NAMESPACE_KEY = 'gunwale-tunnel';
const TELEMETRY_NAMESPACE_KEY = 'gunwale-telemetry';

/** What the configurations of all processes of a cluster have in common. */
export interface ClusterWiring {
  plans: ProcessPlan[];
  /** JSON text of the `GUNWALE_CONFIG` binding. */
  config: string;
  /** Text bindings that only the API process gets. */
  variables?: Record<string, string>;
  /** Header, random per start, in which the front hands `request.cf` to the API process. */
  cfBlobHeader: string;
  /** Key that the runtime puts on calls to the egress service, random per start. */
  egressKey: string;
  /** Whether audit events go to the socket `audit`. */
  audits: boolean;
  isolatesClusters?: boolean;
  transport: Addresses;
}

/**
 * Text of the workerd configuration of one process; `bundle` is the file name of its script, relative to the
 * configuration file.
 */
export function workerdConfig(plan: ProcessPlan, wiring: ClusterWiring, bundle: string): string {
  const separate = wiring.plans.length > 1;
  const isolating = plan.api && wiring.isolatesClusters === true;
  const peers = wiring.plans.filter((other) => other !== plan && other.owns.length > 0);
  const slots = wiring.plans.reduce((sum, { owns }) => sum + owns.length, 0);
  const bindings = [
    binding('GUNWALE_CONFIG', 'text', quote(wiring.config)),
    ...Object.entries((plan.api && wiring.variables) || {}).map(([name, text]) => binding(name, 'text', quote(text))),
    ...(separate ? [binding('GUNWALE_OWN_REPLICAS', 'text', quote(JSON.stringify(plan.owns)))] : []),
    ...(separate ? [binding('GUNWALE_REPLICA_SLOTS', 'text', quote(String(slots)))] : []),
    ...(plan.owns.length > 0 ? [binding('REPLICA', 'durableObjectNamespace', quote('Replica'))] : []),
    ...(plan.api ? [binding('LOOPS', 'durableObjectNamespace', quote('ControlLoops'))] : []),
    ...(plan.api ? [binding('TUNNEL', 'durableObjectNamespace', quote('Tunnel'))] : []),
    // Several isolates need the object to sum their metrics too.
    ...(plan.api ? [binding(isolating ? 'TELEMETRY' : 'USAGE', 'durableObjectNamespace', quote('Telemetry'))] : []),
    ...(plan.api && wiring.audits ? [binding('AUDIT_LOG', 'service', quote('audit'))] : []),
    ...(plan.api ? [binding('SNAPSHOTS', 'r2Bucket', quote('bucket'))] : []),
    ...(plan.api ? [binding('EGRESS', 'service', quote('egress'))] : []),
    ...(plan.api ? [binding('PROCESS_STATS', 'service', quote('stats'))] : []),
    ...(plan.api ? [binding('CREATIONS', 'service', quote('record'))] : []),
    ...(isolating
      ? [
          binding('CLUSTER_LOADER', 'workerLoader', '()'),
          binding('CLUSTER_SCRIPT', 'text', `embed ${quote(CLUSTER_SCRIPT)}`),
        ]
      : []),
    ...(plan.api ? [] : [binding('LOOPS_GATEWAY', 'service', quote('loops'))]),
    ...peers.flatMap((peer) => peer.owns.map((id) => binding(`REPLICA_PROCESS_${id}`, 'service', quote(peer.role)))),
  ];
  const namespaces = [
    ...(plan.owns.length > 0 ? [namespace('Replica', REPLICA_NAMESPACE_KEY)] : []),
    ...(plan.api ? [namespace('ControlLoops', LOOPS_NAMESPACE_KEY), namespace('Tunnel', TUNNEL_NAMESPACE_KEY)] : []),
    ...(plan.api ? [namespace('Telemetry', TELEMETRY_NAMESPACE_KEY)] : []),
  ];
  const services = [
    `( name = "main", worker = .main )`,
    `( name = "disk", disk = ( path = ${quote(plan.disk)}, writable = true ) )`,
    ...peers.map((peer) => external(peer.role, wiring.transport)),
    ...(plan.api && wiring.audits ? [external('audit', wiring.transport)] : []),
    ...(plan.api ? [external('bucket', wiring.transport)] : []),
    ...(plan.api ? [external('egress', wiring.transport, egressHeaders(wiring.egressKey))] : []),
    ...(plan.api ? [external('stats', wiring.transport)] : []),
    ...(plan.api ? [external('record', wiring.transport)] : []),
    ...(plan.api ? [] : [external('loops', wiring.transport)]),
  ];
  return `using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [
    ${services.join(',\n    ')}
  ],
  sockets = [
    ${listenersOf(plan)
      .map((name) => socket(name, wiring))
      .join(',\n    ')}
  ],
  v8Flags = [ ${(plan.api ? V8_FLAGS : REPLICA_V8_FLAGS).map(quote).join(', ')} ]
);

const main :Workerd.Worker = (
  modules = [ ( name = ${quote(bundle)}, esModule = embed ${quote(bundle)} ) ],
  compatibilityDate = ${quote(COMPATIBILITY_DATE)},
  compatibilityFlags = [ ${COMPATIBILITY_FLAGS.map(quote).join(', ')} ],
  bindings = [
    ${bindings.join(',\n    ')}
  ],
  durableObjectNamespaces = [
    ${namespaces.join(',\n    ')}
  ],
  durableObjectStorage = ( localDisk = "disk" )
);
`;
}

function socket(name: string, { transport, cfBlobHeader }: ClusterWiring): string {
  const gateway = name === 'loops' ? 'LoopsGateway' : 'ReplicaGateway';
  const service = name === 'api' ? '"main"' : `( name = "main", entrypoint = "${gateway}" )`;
  const http = name === 'api' ? `cfBlobHeader = ${quote(cfBlobHeader)}` : '';
  return `( name = ${quote(name)}, address = ${quote(transport.listenAddress(name))}, ${protocol(transport, http)}, service = ${service} )`;
}

/** `more` holds further fields of `https`. */
function protocol({ secret }: Addresses, http: string, ...more: string[]): string {
  if (secret === undefined) return `http = ( ${http} )`;
  const tls = [
    `keypair = ( privateKey = ${quote(secret.key)}, certificateChain = ${quote(secret.cert)} )`,
    `trustedCertificates = [ ${quote(secret.cert)} ]`,
    'requireClientCerts = true',
  ];
  return `https = ( ${[`options = ( ${http} )`, `tlsOptions = ( ${tls.join(', ')} )`, ...more].join(', ')} )`;
}

const egressHeaders = (key: string) =>
  `injectRequestHeaders = [ ( name = ${quote(KEY_HEADER)}, value = ${quote(key)} ) ]`;

function external(name: string, transport: Addresses, http = ''): string {
  const how = protocol(transport, http, 'certificateHost = "localhost"');
  return `( name = ${quote(name)}, external = ( address = ${quote(transport.dialAddress(name))}, ${how} ) )`;
}

function binding(name: string, kind: string, value: string): string {
  return `( name = ${quote(name)}, ${kind} = ${value} )`;
}

function namespace(className: string, uniqueKey: string): string {
  return `( className = ${quote(className)}, uniqueKey = ${quote(uniqueKey)}, enableSql = true )`;
}

/** A string literal of Cap'n Proto's text format; control characters become hexadecimal escapes. */
function quote(text: string): string {
  const escaped = text.replace(/["\\]/g, '\\$&').replace(
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must be escaped
    /[\u0000-\u001f\u007f]/g,
    (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
  return `"${escaped}"`;
}
