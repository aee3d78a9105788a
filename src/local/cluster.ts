import { randomBytes, X509Certificate } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { parseAuditPolicy, passedOver } from '../apiserver/config/audit/policy.ts';
import { operatorToken } from '../apiserver/tenants/root-key.ts';
import { serveEgress } from '../egress/index.ts';
import { LOCAL_INGRESS_DOMAIN } from '../machinery/meta/ingress.ts';
import { auditLogService } from './audit-log.ts';
import { createdShards, creationsService, SYSTEM } from './creations.ts';
import { openDataFolder, tenantOf } from './data-folder.ts';
import { defragmentAtStart } from './defrag.ts';
import { drain } from './drain.ts';
import { readChecked, writePrivately } from './files.ts';
import { flagzOf } from './flags/describe.ts';
import { http2Flags } from './flags/lifecycle.ts';
import { processFlags } from './flags/process.ts';
import { chosenRelease } from './flags/release.ts';
import { servingFlags } from './flags/tls.ts';
import { bucketService } from './folder-bucket.ts';
import { lockFolder } from './folder-lock.ts';
import { dataFlag, KUBECONFIG, kubeconfig, localUrl, writeLocalKubeconfigs } from './kubeconfig.ts';
import { listenersOf, planProcesses } from './layout.ts';
import { checkPort, listenError } from './listening.ts';
import { lostQuorum } from './lost-quorum.ts';
import { type Options, UsageError } from './options.ts';
import type { ClusterKeys } from './pki/certificates.ts';
import { serverTls } from './pki/host-certificates.ts';
import { localRootKey, watchRootKey } from './pki/root-key.ts';
import { startReaper } from './platform/children.ts';
import { removeFolder } from './platform/files.ts';
import { ProcessMeter, processStatsService } from './process-stats.ts';
import { buildFolder } from './project.ts';
import { setupReloader } from './reloading.ts';
import { deployWarnings, type Settings, settingsWithDefaults, wantsAuditLog } from './settings.ts';
import { checkInputs, firstServiceAddresses, prepareKeys, type Setup, warnOfMissingNames, withKeys } from './setup.ts';
import { serviceAddresses } from './stored-network.ts';
import { type ProcessSpec, Supervisor } from './supervisor.ts';
import { type Front, type FrontOptions, startFront } from './tls-proxy/front.ts';
import { cfBlob } from './tls-proxy/request-head.ts';
import { openTransport } from './transport/open.ts';
import type { Transport } from './transport/transport.ts';
import { FolderVersion, forDataFolder } from './version-change.ts';
import { WorkerClient } from './worker-client.ts';
import { CLUSTER_SCRIPT, type ClusterWiring, workerdConfig } from './workerd-config.ts';

/** Layout of a new data folder: the fastest one measured on two cores. */
const DEFAULT_PROCESSES = 1;
const READY_TIMEOUT_MS = 60_000;
const READY_POLL_MS = 10;
/** A start that takes longer asks the replicas whether they can form a quorum. */
const QUORUM_CHECK_MS = 3_000;
const DEFAULT_MAIN = 'default/main';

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
  /** Lets requests finish and ends watches. Waits no longer once `force` is aborted. */
  drain(force: AbortSignal): Promise<void>;
  /** Ends the front and every process. */
  stop(): Promise<void>;
}

/**
 * Starts a cluster on the options' data folder and resolves when it is ready, or when `stopping` is aborted before. Throws
 * UsageError for what the user can mend; everything that was started is ended then. With `--dry-run`, the cluster only
 * checks its version.
 */
export async function startCluster(
  given: Options,
  say: (line: string) => void,
  stopping?: AbortSignal,
  onLogLines?: (lines: string) => void,
): Promise<LocalCluster> {
  const options = forDataFolder(given);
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
  const transport = await openTransport(runFolder, plans.flatMap(listenersOf));
  const cfBlobHeader = `cf-${randomBytes(16).toString('hex')}`;
  const api = transport.endpoint('api');
  const tls = serverTls(keys.ca, () => files.value.certificates);
  const frontWiring: FrontWiring = { tls, upstream: api, cfBlobHeader };
  const front = await openFront(options, frontWiring);
  const configOf = ({ fields }: Setup): string =>
    configText({ ...options, port: front.port }, tenantOf(record), fields);
  for (const fault of passedOver(readChecked('audit policy', options.auditPolicyFile, parseAuditPolicy)))
    say(`The audit policy ${options.auditPolicyFile} has a fault that is passed over: ${fault}.`);
  if (logsAudits(options)) await transport.serve('audit', auditLogService(options));
  const egressKey = randomBytes(32).toString('hex');
  const egress = await serveEgress(egressKey, (handler, limits) => transport.serve('egress', handler, limits));
  const meter = new ProcessMeter();
  await transport.serve('bucket', await bucketService(join(data, 'snapshots')));
  await transport.serve('stats', processStatsService(meter));
  await transport.serve('record', creationsService(data));
  const url = localUrl(options.bindAddress, front.port);
  const { suspend = [], 'dry-run': isDryRun } = processFlags.values(options);
  const variables = {
    GUNWALE_ROOT_KEY: rootKey,
    GUNWALE_URL: url,
    GUNWALE_INGRESS_DOMAIN: `${LOCAL_INGRESS_DOMAIN}:${front.port}`,
    GUNWALE_SYSTEM: JSON.stringify({ replicas: record.replicas, members: record.systemMembers }),
    GUNWALE_MARKER: `running-${randomBytes(8).toString('hex')}:`,
    GUNWALE_HOLD: isDryRun ? 'dry-run' : suspend.join(),
  };
  const wiring: Wiring = {
    transport,
    plans,
    config: configOf(files.value),
    variables,
    cfBlobHeader,
    egressKey,
    audits: logsAudits(options),
    isolatesClusters: processFlags.values(options)['isolate-clusters'],
  };
  const writeKubeconfigs = ({ trust }: Setup): Promise<string> =>
    writeLocalKubeconfigs(data, url, trust, keys.admin, variables.GUNWALE_ROOT_KEY);
  const kubeconfigFile = isDryRun ? join(data, KUBECONFIG) : await writeKubeconfigs(files.value);

  const reaper = startReaper();
  const runFile = join(data, 'run.json');
  const specs = writeConfigs(wiring, runFolder, options.inspect).map((spec) => ({ ...spec, onLines: onLogLines }));
  const supervisor = new Supervisor(specs, say, (pids) => {
    reaper.watch([...pids.values()]);
    meter.children = [...pids.values()];
    const running = {
      launcher: process.pid,
      port: front.port,
      url,
      sockets: runFolder,
      kubeconfig: kubeconfigFile,
      processes: Object.fromEntries(pids),
    };
    writePrivately(runFile, `${JSON.stringify(running, null, 2)}\n`);
  });
  const worker = new WorkerClient(api, cfBlobHeader);
  const useRootKey = async (key: string): Promise<void> => {
    if (key === variables.GUNWALE_ROOT_KEY) return;
    variables.GUNWALE_ROOT_KEY = key;
    writeConfigs(wiring, runFolder, options.inspect);
    await worker.deliver({ type: 'rootKey', rootKey: key }, () => variables.GUNWALE_ROOT_KEY === key);
  };
  const unwatch = watchRootKey(data, useRootKey, say);
  const administrator = cfBlob([new X509Certificate(keys.admin.cert).raw]);
  const stopped = new AbortController();
  const apply = async (next: Setup, previous: Setup): Promise<void> => {
    if (stopped.signal.aborted) return;
    if (!isDeepStrictEqual(next.trust, previous.trust)) await writeKubeconfigs(next);
    const config = configOf(next);
    if (config === wiring.config) return;
    // A process that is started again reads the file.
    wiring.config = config;
    writeConfigs(wiring, runFolder, options.inspect);
    await worker.deliver({ type: 'config', config }, () => !stopped.signal.aborted);
    // The first request publishes the new CAs.
    await worker.readiness(administrator);
  };
  const get: LocalCluster['get'] = async (path) =>
    worker.get(path, await operatorToken(variables.GUNWALE_ROOT_KEY), stopping);
  const certifyStoredService = async (): Promise<void> => {
    const addresses = await serviceAddresses(options, get, say);
    await prepareKeys(options, addresses);
    await files.reload({ apply, say });
    warnOfMissingNames(options, files.value, addresses[0]!);
  };
  const stop = async () => {
    stopped.abort();
    unwatch();
    front.close();
    await supervisor.stop();
    egress.close();
    transport.close();
    reaper.watch([]);
    reaper.end();
    rmSync(runFile, { force: true });
    removeFolder(runFolder);
    lock.close();
  };
  const startedAt = performance.now();
  const reportLoss = async (entry: string): Promise<'lost' | undefined> => {
    const message = await lostQuorum(get, entry, performance.now() - startedAt, dataFlag(data));
    if (message !== undefined) say(message);
    return message === undefined ? undefined : 'lost';
  };
  const version = new FolderVersion({ address: api, rootKey, signal: stopping }, options, settings, say);
  // Without a quorum the server must run all the same, because recovery goes through it.
  const readiness = async (): Promise<'ready' | 'suspended' | 'lost' | undefined> => {
    const isSettled = await version.settle();
    const state = await worker.readiness(administrator);
    if (state === 'ready' && !isSettled) return undefined;
    const isLate = performance.now() - startedAt > QUORUM_CHECK_MS && created.includes(DEFAULT_MAIN);
    return state ?? (isLate ? reportLoss(DEFAULT_MAIN) : undefined);
  };
  const cluster: LocalCluster = {
    kubeconfig: kubeconfigFile,
    url,
    get,
    stop,
    settings: () => ({ ...files.value.settings, clientCA: files.value.fields.clientCA }),
    openPort: (name) =>
      openFront({ ...options, port: 0 }, { ...frontWiring, fixedHost: `${name}.localhost:${front.port}` }),
    kubeconfigFor: (other) => kubeconfig(other, files.value.trust.authority, keys.admin, files.value.trust.serverName),
    drain: (force) => drain(front, worker, options, { force, say }),
  };
  supervisor.start();
  try {
    if (isDryRun) return await version.untilSettled().then(() => cluster);
    const logFile = join(runFolder, 'api.log');
    if (suspend.length > 0 && (await ready(() => worker.suspend(suspend, stopping), logFile, stopping))) {
      // After a restart of the process, a cluster that was resumed meanwhile runs.
      variables.GUNWALE_HOLD = '';
      writeConfigs(wiring, runFolder, options.inspect);
      for (const name of suspend) say(`Cluster ${name} is suspended until "gunwale cluster resume ${name}".`);
    }
    const state = await ready(readiness, logFile, stopping);
    if (state !== undefined) version.warnIfUnsettled();
    for (const entry of created) if (entry !== DEFAULT_MAIN) void reportLoss(entry);
    if (state === 'suspended' && !suspend.includes('default')) say('Cluster default is suspended.');
    // Its first use founds `system`, which needs every replica. In separate processes, one may be down by then.
    if (state === 'ready' && record.processes > 2 && !created.includes(SYSTEM))
      await get('/clusters/system/version').catch(({ message }: Error) => {
        if (!stopping?.aborted) say(`Cluster system will be created on first use: ${message}`);
      });
    if (state === 'ready')
      await certifyStoredService().catch(({ message }: Error) => {
        if (!stopping?.aborted) say(`The certificate may lack the address of the kubernetes Service: ${message}`);
      });
  } catch (error) {
    await stop();
    throw error;
  }
  void files.watch({ apply, say }, stopped.signal);
  return cluster;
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

type Wiring = ClusterWiring & { transport: Transport };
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

/** Returns the processes to run. `inspect`: port of the API process's debugger. */
function writeConfigs(wiring: Wiring, runFolder: string, inspect: number | undefined): ProcessSpec[] {
  const binary = createRequire(import.meta.url)('workerd').default as string;
  return wiring.plans.map((plan) => {
    const bundle = plan.api ? 'worker.js' : 'replica.js';
    for (const name of wiring.isolatesClusters ? [bundle, CLUSTER_SCRIPT] : [bundle])
      if (!existsSync(join(runFolder, name))) copyFileSync(join(buildFolder, name), join(runFolder, name));
    const file = join(runFolder, `${plan.role}.capnp`);
    writePrivately(file, workerdConfig(plan, wiring, bundle));
    const client = new WorkerClient(wiring.transport.endpoint(plan.role), wiring.cfBlobHeader);
    return {
      role: plan.role,
      binary,
      args: [
        'serve',
        file,
        // workerd offers the Worker Loader binding only with this flag.
        ...(plan.api && wiring.isolatesClusters ? ['--experimental'] : []),
        ...(plan.api && inspect ? ['--inspector-addr', `127.0.0.1:${inspect}`] : []),
      ],
      listeners: listenersOf(plan),
      transport: wiring.transport,
      logFile: join(runFolder, `${plan.role}.log`),
      marker: plan.api ? wiring.variables?.GUNWALE_MARKER : undefined,
      // A debugger may pause it.
      probe: plan.api && inspect ? undefined : () => client.responds(),
    };
  });
}

/** Polls until the API process is ready or nobody waits. */
async function ready<T>(
  poll: () => Promise<T>,
  logFile: string,
  stopping: AbortSignal | undefined,
): Promise<T | undefined> {
  const deadline = performance.now() + READY_TIMEOUT_MS;
  while (performance.now() < deadline) {
    if (stopping?.aborted) return undefined;
    const result = await poll();
    if (result) return result;
    await sleep(READY_POLL_MS);
  }
  throw new UsageError(
    `The cluster was not ready within ${READY_TIMEOUT_MS / 1000} s; ${readFileSync(logFile, 'utf8').trim().slice(-500) || 'its log is empty'}`,
  );
}
