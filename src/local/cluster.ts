import { randomBytes, X509Certificate } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseAuditPolicy, passedOver } from '../config/audit/policy.ts';
import { openAuditLog } from './audit-log.ts';
import { type ClusterKeys, clusterKeys, serverNames } from './certificates.ts';
import { openDataFolder, tenantOf } from './data-folder.ts';
import { defragmentAtStart } from './defrag.ts';
import { drain } from './drain.ts';
import { openEgress } from './egress.ts';
import { readChecked, writePrivately } from './files.ts';
import { http2Flags } from './flags/lifecycle.ts';
import { openFolderBucket } from './folder-bucket.ts';
import { lockFolder, MAX_SOCKET_PATH } from './folder-lock.ts';
import { type Front, type FrontOptions, startFront } from './front/front.ts';
import { cfBlob } from './front/request-head.ts';
import { serverTls } from './host-certificates.ts';
import { identityOf } from './identity-flags.ts';
import { kubeconfig, localHost, localUrl, operatorKubeconfig, writeKubeconfigs } from './kubeconfig.ts';
import { planProcesses } from './layout.ts';
import { type Options, UsageError } from './options.ts';
import { openProcessStats } from './process-stats.ts';
import { buildFolder } from './project.ts';
import { startReaper } from './reaper.ts';
import { localRootKey, watchRootKey } from './root-key.ts';
import { firstAddress, settingsWithDefaults, wantsAuditLog } from './settings.ts';
import { type ProcessSpec, Supervisor } from './supervisor.ts';
import { WorkerClient } from './worker-client.ts';
import { type ClusterWiring, workerdConfig } from './workerd-config.ts';

/** Layout of a new data folder: the fastest one measured on two cores. */
const DEFAULT_PROCESSES = 1;
const READY_TIMEOUT_MS = 60_000;
const READY_POLL_MS = 10;

/** A running local cluster. */
export interface LocalCluster {
  kubeconfig: string;
  url: string;
  /** Lets requests finish and ends watches. Waits no longer once `force` is aborted. */
  drain(force: AbortSignal): Promise<void>;
  /** Ends the front and every process. */
  stop(): Promise<void>;
}

/**
 * Starts a cluster on the options' data folder and resolves when it is ready, or when `stopping` is aborted before. Throws
 * UsageError for what the user can mend; everything that was started is ended then.
 */
export async function startCluster(
  options: Options,
  say: (line: string) => void,
  stopping?: AbortSignal,
): Promise<LocalCluster> {
  const record = openDataFolder(options, DEFAULT_PROCESSES);
  const { data } = options;
  const lock = await lockFolder(data);
  const rootKey = await localRootKey(data);
  const replicas = Array.from({ length: record.replicas }, (_, i) => i + 1);
  const plans = planProcesses(data, replicas, record.processes);
  const disks = plans.map(({ disk }) => disk);
  await defragmentAtStart(disks, say);
  const keys = await clusterKeys(
    join(data, 'pki'),
    serverNames(firstAddress(options.serviceClusterIPRange), [
      options.advertiseAddress,
      localHost(options.bindAddress),
    ]),
  );
  const runFolder = join(data, 'run');
  const socketFolder = prepareFolders(runFolder, disks);
  const cfBlobHeader = `cf-${randomBytes(16).toString('hex')}`;
  const socket = (name: string) => join(socketFolder, `${name}.sock`);
  const front = await openFront(options, { tls: serverTls(keys), upstream: { path: socket('api') }, cfBlobHeader });
  const config = workerConfig({ ...options, port: front.port }, tenantOf(record), keys);
  for (const fault of passedOver(readChecked('audit policy', options.auditPolicyFile, parseAuditPolicy)))
    say(`The audit policy ${options.auditPolicyFile} has a fault that is passed over: ${fault}.`);
  const auditLog = logsAudits(options) ? await openAuditLog(options, socket('audit')) : undefined;
  const egressKey = randomBytes(32).toString('hex');
  const egress = await openEgress(socket('egress'), egressKey);
  const bucket = await openFolderBucket(join(data, 'snapshots'), socket('bucket'));
  const processStats = await openProcessStats(socket('stats'));
  const url = localUrl(options.bindAddress, front.port);
  const variables = { GUNWALE_ROOT_KEY: rootKey, GUNWALE_URL: url };
  const wiring: ClusterWiring = {
    plans,
    config,
    variables,
    cfBlobHeader,
    egressKey,
    socket,
    audits: auditLog !== undefined,
  };
  const kubeconfigFile = writeKubeconfigs(
    data,
    kubeconfig(url, keys.ca.cert, keys.admin),
    await operatorKubeconfig(url, keys.ca.cert, rootKey),
  );

  const reaper = startReaper();
  const runFile = join(data, 'run.json');
  const supervisor = new Supervisor(writeConfigs(wiring, runFolder, options.inspect), say, (pids) => {
    reaper.watch([...pids.values()]);
    processStats.meter.children = [...pids.values()];
    const running = {
      launcher: process.pid,
      port: front.port,
      url,
      sockets: socketFolder,
      kubeconfig: kubeconfigFile,
      processes: Object.fromEntries(pids),
    };
    writePrivately(runFile, `${JSON.stringify(running, null, 2)}\n`);
  });
  const worker = new WorkerClient(socket('api'), cfBlobHeader);
  const useRootKey = async (key: string): Promise<void> => {
    if (key === variables.GUNWALE_ROOT_KEY) return;
    variables.GUNWALE_ROOT_KEY = key;
    writeConfigs(wiring, runFolder, options.inspect);
    await worker.deliver({ type: 'rootKey', rootKey: key }, () => variables.GUNWALE_ROOT_KEY === key);
  };
  const unwatch = watchRootKey(data, useRootKey, say);
  const stop = async () => {
    unwatch();
    front.close();
    await supervisor.stop();
    auditLog?.close();
    egress.close();
    bucket.close();
    processStats.close();
    reaper.watch([]);
    reaper.end();
    rmSync(runFile, { force: true });
    rmSync(runFolder, { recursive: true, force: true });
    if (socketFolder !== runFolder) rmSync(socketFolder, { recursive: true, force: true });
    lock.close();
  };
  supervisor.start();
  try {
    const administrator = cfBlob([new X509Certificate(keys.admin.cert).raw]);
    await ready(() => worker.isReady(administrator), join(runFolder, 'api.log'), stopping);
  } catch (error) {
    await stop();
    throw error;
  }
  return { kubeconfig: kubeconfigFile, url, stop, drain: (force) => drain(front, worker, options, { force, say }) };
}

function prepareFolders(runFolder: string, disks: string[]): string {
  rmSync(runFolder, { recursive: true, force: true });
  for (const folder of [runFolder, ...disks]) mkdirSync(folder, { recursive: true, mode: 0o700 });
  const longest = join(runFolder, 'replicas.sock  ');
  return Buffer.byteLength(longest) <= MAX_SOCKET_PATH ? runFolder : mkdtempSync(join(tmpdir(), 'gunwale-'));
}

/** JSON text of the Worker's configuration, see src/config/index.ts. */
export function workerConfig(options: Options, tenant: object, keys: ClusterKeys): string {
  const settings = settingsWithDefaults(options);
  return JSON.stringify({
    tenant,
    ...settings,
    clientCA: keys.ca.cert + (settings.clientCA ?? ''),
    serverCA: keys.ca.cert,
    ...identityOf(options.identity, keys),
    auditLog: logsAudits(options),
    serviceAccountKeys: keys.serviceAccount,
    securePort: options.port,
    flags: options.given,
  });
}

function logsAudits(options: Options): boolean {
  return options.auditPolicyFile !== undefined && wantsAuditLog(options);
}

type FrontWiring = Pick<FrontOptions, 'tls' | 'upstream' | 'cfBlobHeader'>;

/** Starts the front; throws UsageError when its port cannot be opened. */
export async function openFront(options: Options, wiring: FrontWiring): Promise<Front> {
  const { 'goaway-chance': goAwayChance, 'http2-max-streams-per-connection': maxStreams } = http2Flags.values(options);
  const http2 = { goAwayChance, maxStreams };
  try {
    return await startFront({ port: options.port, host: options.bindAddress, http2, ...wiring });
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    const reasons: Record<string, string> = { EADDRINUSE: 'is taken', EACCES: 'may not be used by this user' };
    throw new UsageError(
      `Port ${options.port} on ${options.bindAddress} ${reasons[String(error.code)] ?? `cannot be opened (${error.message})`}: choose another with --port.`,
    );
  }
}

/** Returns the processes to run. `inspect`: port of the API process's debugger. */
function writeConfigs(wiring: ClusterWiring, runFolder: string, inspect: number | undefined): ProcessSpec[] {
  const binary = createRequire(import.meta.url)('workerd').default as string;
  return wiring.plans.map((plan) => {
    const bundle = plan.api ? 'worker.js' : 'replica.js';
    if (!existsSync(join(runFolder, bundle))) copyFileSync(join(buildFolder, bundle), join(runFolder, bundle));
    const file = join(runFolder, `${plan.role}.capnp`);
    writePrivately(file, workerdConfig(plan, wiring, bundle));
    return {
      role: plan.role,
      binary,
      args: ['serve', file, ...(plan.api && inspect ? ['--inspector-addr', `127.0.0.1:${inspect}`] : [])],
      sockets: plan.api ? [wiring.socket('api'), wiring.socket('loops')] : [wiring.socket(plan.role)],
      logFile: join(runFolder, `${plan.role}.log`),
    };
  });
}

/** Polls until the API process is ready or nobody waits. */
async function ready(
  isReady: () => Promise<boolean>,
  logFile: string,
  stopping: AbortSignal | undefined,
): Promise<void> {
  const deadline = performance.now() + READY_TIMEOUT_MS;
  while (performance.now() < deadline) {
    if (stopping?.aborted || (await isReady())) return;
    await sleep(READY_POLL_MS);
  }
  throw new UsageError(
    `The cluster was not ready within ${READY_TIMEOUT_MS / 1000} s; ${readFileSync(logFile, 'utf8').trim().slice(-500) || 'its log is empty'}`,
  );
}
