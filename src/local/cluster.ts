import { randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parseAuditPolicy, passedOver } from '../apiserver/config/audit/policy.ts';
import { operatorToken } from '../apiserver/tenants/root-key.ts';
import { serveEgress } from '../egress/index.ts';
import { LOCAL_INGRESS_DOMAIN } from '../machinery/meta/ingress.ts';
import { auditLogService } from './audit-log.ts';
import { createdShards, creationsService } from './data/creations.ts';
import { openDataFolder, tenantOf } from './data/data-folder.ts';
import { defragmentAtStart } from './data/defrag.ts';
import { bucketService } from './data/folder-bucket.ts';
import { lockFolder } from './data/folder-lock.ts';
import { serviceAddresses } from './data/stored-network.ts';
import { FolderVersion, forDataFolder } from './data/version-change.ts';
import { readChecked } from './files/files.ts';
import { setupReloader } from './files/reloading.ts';
import { flagzOf } from './flags/describe.ts';
import { http2Flags } from './flags/lifecycle.ts';
import { processFlags } from './flags/process.ts';
import { chosenRelease } from './flags/release.ts';
import { servingFlags } from './flags/tls.ts';
import { KUBECONFIG, kubeconfig, localUrl, writeLocalKubeconfigs } from './kubeconfig/kubeconfig.ts';
import type { Options } from './options.ts';
import type { ClusterKeys } from './pki/certificates.ts';
import { serverTls } from './pki/host-certificates.ts';
import { localRootKey, watchRootKey } from './pki/root-key.ts';
import { removeFolder } from './platform/files.ts';
import { drain } from './process/drain.ts';
import { listenersOf, planProcesses } from './process/layout.ts';
import { checkPort, listenError } from './process/listening.ts';
import { Processes, type Wiring } from './process/processes.ts';
import { awaitStartup, type Startup } from './process/startup.ts';
import { ProcessMeter, processStatsService } from './process/stats.ts';
import { WorkerClient } from './process/worker-client.ts';
import { deployWarnings, type Settings, settingsWithDefaults, wantsAuditLog } from './settings.ts';
import { checkInputs, firstServiceAddresses, prepareKeys, type Setup, warnOfMissingNames, withKeys } from './setup.ts';
import { type Front, type FrontOptions, startFront } from './tls-proxy/front.ts';
import { cfBlob } from './tls-proxy/request-head.ts';
import { openTransport } from './transport/open.ts';

/** Layout of a new data folder: the fastest one measured on two cores. */
const DEFAULT_PROCESSES = 1;

type Say = (line: string) => void;

/** A running local cluster. */
export interface LocalCluster {
  kubeconfig: string;
  url: string;
  /** Reads an API object as the operator; undefined if it does not exist. */
  get(path: string): Promise<unknown>;
  /** The settings that the flags give `default`, with the CA of the kubeconfig's client certificate. */
  settings(): Settings;
  /** Serves another cluster of the deployment on a free port, without a path prefix. The caller closes it. */
  openPort(name: string): Promise<Front>;
  /** The text of the administrator's kubeconfig for another URL, such as that of {@link openPort}. */
  kubeconfigFor(url: string): string;
  /** Resolves when one of its clusters asks for nodes. */
  nodesWanted: Promise<void>;
  /** Lets requests finish and ends watches. Waits no longer once `force` is aborted. */
  drain(force: AbortSignal): Promise<void>;
  /** Ends the front and every process. `force` ends the pods of its nodes at once, unless its reason is SIGKILL. */
  stop(force?: AbortSignal): Promise<void>;
}

/** A data folder that is locked and ready for its processes. */
async function openFolder(options: Options, say: Say) {
  const { data } = options;
  const settings = checkInputs(options);
  for (const warning of deployWarnings(settings)) say(warning);
  // Otherwise the folder's lock gives the better reason.
  if (!existsSync(join(data, 'cluster.json'))) await checkPort(options);
  const record = openDataFolder(options, DEFAULT_PROCESSES);
  const lock = await lockFolder(data);
  const rootKey = await localRootKey(data);
  const replicas = Array.from({ length: record.replicas }, (_, i) => i + 1);
  const plans = planProcesses(data, replicas, record.processes);
  const disks = plans.map(({ disk }) => disk);
  const created = createdShards(data, plans);
  await defragmentAtStart(disks, say);
  const keys = await prepareKeys(options, firstServiceAddresses(options));
  const files = setupReloader(options, settings, keys);
  const runFolder = join(data, 'run');
  removeFolder(runFolder);
  for (const folder of [runFolder, ...disks]) mkdirSync(folder, { recursive: true, mode: 0o700 });
  return { settings, record, lock, rootKey, plans, created, keys, files, runFolder };
}

type Folder = Awaited<ReturnType<typeof openFolder>>;

/** Starts the TLS proxy, and the services that the Worker calls in this process. */
async function startServices(options: Options, { runFolder, plans, keys, files }: Folder, say: Say) {
  const transport = await openTransport(runFolder, plans.flatMap(listenersOf));
  const frontWiring: FrontWiring = {
    tls: serverTls(keys.ca, () => files.value.certificates),
    upstream: transport.endpoint('api'),
    cfBlobHeader: `cf-${randomBytes(16).toString('hex')}`,
  };
  const front = await openFront(options, frontWiring);
  for (const fault of passedOver(readChecked('audit policy', options.auditPolicyFile, parseAuditPolicy)))
    say(`The audit policy ${options.auditPolicyFile} has a fault that is passed over: ${fault}.`);
  if (logsAudits(options)) await transport.serve('audit', auditLogService(options));
  const egressKey = randomBytes(32).toString('hex');
  const egress = await serveEgress(egressKey, (handler, limits) => transport.serve('egress', handler, limits));
  const meter = new ProcessMeter();
  await transport.serve('bucket', await bucketService(join(options.data, 'snapshots')));
  await transport.serve('stats', processStatsService(meter));
  const { promise: nodesWanted, resolve: onNodesWanted } = Promise.withResolvers<void>();
  await transport.serve('record', creationsService(options.data, onNodesWanted));
  return {
    transport,
    frontWiring,
    front,
    egress,
    egressKey,
    meter,
    nodesWanted,
    url: localUrl(options.bindAddress, front.port),
  };
}

type Services = Awaited<ReturnType<typeof startServices>>;

const configOf = (options: Options, { record }: Folder, { front }: Services, { fields }: Setup): string =>
  configText({ ...options, port: front.port }, tenantOf(record), fields);

function wiringOf(options: Options, folder: Folder, services: Services): Wiring {
  const { record, plans, rootKey, files } = folder;
  const { transport, front, frontWiring, egressKey, url } = services;
  const { suspend = [], 'dry-run': isDryRun, 'isolate-clusters': isolatesClusters } = processFlags.values(options);
  return {
    transport,
    plans,
    config: configOf(options, folder, services, files.value),
    variables: {
      GUNWALE_ROOT_KEY: rootKey,
      GUNWALE_URL: url,
      GUNWALE_INGRESS_DOMAIN: `${LOCAL_INGRESS_DOMAIN}:${front.port}`,
      GUNWALE_SYSTEM: JSON.stringify({ replicas: record.replicas, members: record.systemMembers }),
      GUNWALE_MARKER: `running-${randomBytes(8).toString('hex')}:`,
      GUNWALE_HOLD: isDryRun ? 'dry-run' : suspend.join(),
    },
    cfBlobHeader: frontWiring.cfBlobHeader,
    egressKey,
    audits: logsAudits(options),
    isolatesClusters,
  };
}

/**
 * Starts a cluster on the options' data folder and resolves when it is ready, or when `stopping` is aborted before. Throws
 * UsageError for what the user can mend; everything that was started is ended then. With `--dry-run`, the cluster only
 * checks its version.
 */
export async function startCluster(
  given: Options,
  say: Say,
  stopping?: AbortSignal,
  onLogLines?: (lines: string) => void,
): Promise<LocalCluster> {
  const options = forDataFolder(given);
  const { data, inspect } = options;
  const folder = await openFolder(options, say);
  const { keys, files, runFolder } = folder;
  const services = await startServices(options, folder, say);
  const { front, frontWiring, url, meter } = services;
  const wiring = wiringOf(options, folder, services);
  const rootKey = (): string => wiring.variables.GUNWALE_ROOT_KEY!;
  const writeKubeconfigs = ({ trust }: Setup): Promise<string> =>
    writeLocalKubeconfigs(data, url, trust, keys.admin, rootKey());
  const isDryRun = processFlags.values(options)['dry-run'];
  const address = {
    port: front.port,
    url,
    kubeconfig: isDryRun ? join(data, KUBECONFIG) : await writeKubeconfigs(files.value),
  };
  const processes = new Processes(wiring, { data, runFolder, inspect, address, meter, say, onLogLines });
  const worker = new WorkerClient(frontWiring.upstream, frontWiring.cfBlobHeader);
  const administrator = cfBlob([new X509Certificate(keys.admin.cert).raw]);
  const stopped = new AbortController();

  const useRootKey = async (key: string): Promise<void> => {
    if (key === rootKey()) return;
    processes.reconfigure({ variables: { GUNWALE_ROOT_KEY: key } });
    await worker.deliver({ type: 'rootKey', rootKey: key }, () => rootKey() === key);
  };
  const unwatch = watchRootKey(data, useRootKey, say);
  const apply = async (next: Setup, previous: Setup): Promise<void> => {
    if (stopped.signal.aborted) return;
    if (!isDeepStrictEqual(next.trust, previous.trust)) await writeKubeconfigs(next);
    const config = configOf(options, folder, services, next);
    if (config === wiring.config) return;
    processes.reconfigure({ config });
    await worker.deliver({ type: 'config', config }, () => !stopped.signal.aborted);
    // The first request publishes the new CAs.
    await worker.readiness(administrator);
  };
  const get: LocalCluster['get'] = async (path) => worker.get(path, await operatorToken(rootKey()), stopping);
  const stop = async (): Promise<void> => {
    stopped.abort();
    unwatch();
    front.close();
    await processes.stop();
    services.egress.close();
    services.transport.close();
    removeFolder(runFolder);
    folder.lock.close();
  };
  const api = { address: frontWiring.upstream, rootKey: folder.rootKey, signal: stopping };
  const startup: Startup = {
    options,
    worker,
    administrator,
    stopping,
    say,
    get,
    processCount: folder.record.processes,
    created: folder.created,
    logFile: join(runFolder, 'api.log'),
    version: new FolderVersion(api, options, folder.settings, say),
    // After a restart of the process, a cluster that was resumed meanwhile runs.
    onSuspended: () => processes.reconfigure({ variables: { GUNWALE_HOLD: '' } }),
    async certifyStoredService() {
      const addresses = await serviceAddresses(options, get, say);
      await prepareKeys(options, addresses);
      await files.reload({ apply, say });
      warnOfMissingNames(options, files.value, addresses[0]!);
    },
  };

  processes.start();
  await awaitStartup(startup).catch((error: unknown) => stop().then(() => Promise.reject(error)));
  if (!isDryRun) void files.watch({ apply, say }, stopped.signal);
  return {
    kubeconfig: address.kubeconfig,
    url,
    get,
    stop,
    nodesWanted: services.nodesWanted,
    settings: () => ({ ...files.value.settings, clientCA: files.value.fields.clientCA }),
    openPort: (name) =>
      openFront({ ...options, port: 0 }, { ...frontWiring, fixedHost: `${name}.localhost:${front.port}` }),
    kubeconfigFor: (other) => kubeconfig(other, files.value.trust.authority, keys.admin, files.value.trust.serverName),
    drain: (force) => drain(front, worker, options, { force, say }),
  };
}

/** JSON text of the Worker's configuration, see src/apiserver/config/index.ts. */
export function workerConfig(options: Options, tenant: object, keys: ClusterKeys): string {
  return configText(options, tenant, withKeys(options, settingsWithDefaults(options), keys));
}

function configText(options: Options, tenant: object, fields: Settings): string {
  const local = { auditLog: logsAudits(options), securePort: options.port, flags: flagzOf(options) };
  // An existing cluster keeps its stored version, until FolderVersion changes it.
  const kubernetesVersion = options.existing === undefined ? chosenRelease(options) : undefined;
  return JSON.stringify({ tenant, ...fields, ...local, kubernetesVersion });
}

function logsAudits(options: Options): boolean {
  return options.auditPolicyFile !== undefined && wantsAuditLog(options);
}

type FrontWiring = Pick<FrontOptions, 'tls' | 'upstream' | 'cfBlobHeader' | 'fixedHost'>;

/** Starts the front; throws UsageError when its port cannot be opened. */
export async function openFront(options: Options, wiring: FrontWiring): Promise<Front> {
  const { 'goaway-chance': goAwayChance, 'http2-max-streams-per-connection': maxStreams } = http2Flags.values(options);
  const http2 = !servingFlags.values(options)['disable-http2-serving'] && { goAwayChance, maxStreams };
  try {
    return await startFront({ port: options.port, host: options.bindAddress, http2, ...wiring });
  } catch (error) {
    throw listenError(options, error);
  }
}
