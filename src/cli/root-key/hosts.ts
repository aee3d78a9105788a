/** The two places that hold a root key: a local data folder, and a Worker's secret on Cloudflare. */
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fingerprintOf, operatorToken } from '../../apiserver/tenants/root-key.ts';
import { changeLocalRootKey, replaceIn } from '../../local/data/change-root-key.ts';
import { DEPLOYMENT } from '../../local/data/data-folder.ts';
import { lockFolder } from '../../local/data/folder-lock.ts';
import { writePrivately } from '../../local/files/files.ts';
import { OPERATOR_KUBECONFIG } from '../../local/kubeconfig/kubeconfig.ts';
import { parseOptions } from '../../local/options.ts';
import { localRootKey, localRootKeyFile } from '../../local/pki/root-key.ts';
import { UsageError } from '../../local/usage.ts';
import { ciVariable } from '../deploy/ci.ts';
import { confirmVersion, withImmediateUpdate } from '../deploy/code-update.ts';
import { dashboardNotes } from '../deploy/dashboard.ts';
import { withCheckedDomains } from '../deploy/domains.ts';
import { lookUpWorker } from '../deploy/look-up.ts';
import { type Inputs, metadataOf, planDeploy } from '../deploy/plan.ts';
import { readRecord, readRootKey, rootKeyFile } from '../deploy/state.ts';
import { chooseWorker, openTarget, type WorkerTarget } from '../deploy/target.ts';
import { verifyUpload } from '../deploy/verify.ts';
import { upload } from '../deploy/wrangler.ts';
import { Client } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { clusterUrl, type FoundTarget, findTarget, type TargetFlags } from '../shared/target.ts';
import type { KeyHost } from './rotation.ts';

type Access = Pick<KeyHost, 'call' | 'updateKubeconfigs'>;
type Storage = Omit<KeyHost, keyof Access>;

const REQUEST_MS = 60_000;

/** The kubeconfig selects the deployment, and its folder has the key. */
export async function withKeyHost(
  flags: TargetFlags,
  timeoutMs: number,
  use: (host: KeyHost) => Promise<void>,
): Promise<void> {
  const target = findTarget(flags);
  const folder = dirname(target.file);
  const data = basename(folder) === DEPLOYMENT && !existsSync(join(folder, DEPLOYMENT)) ? dirname(folder) : folder;
  if (existsSync(join(data, DEPLOYMENT)) && readRecord(data).url === clusterUrl(target.connection.server, 'default')) {
    const lock = await lockFolder(join(data, DEPLOYMENT));
    try {
      const worker = new Client({ ...target.connection, server: clusterUrl(target.connection.server, 'default') });
      return await use({ ...accessTo(target, data), ...(await cloudflareStorage(data, worker, timeoutMs)) });
    } finally {
      lock.close();
    }
  }
  if (!existsSync(localRootKeyFile(folder)))
    throw new UsageError(`${folder} has no root key: pass --data with the folder of gunwale start or gunwale deploy.`);
  return use({ ...accessTo(target, folder), ...(await folderStorage(folder)) });
}

function accessTo({ connection, file }: FoundTarget, data: string): Access {
  const server = clusterUrl(connection.server, 'system');
  const clients = new Map<string, Client>();
  return {
    async call(key, body) {
      const authorization = `Bearer ${await operatorToken(key)}`;
      if (!clients.has(key)) clients.set(key, new Client({ ...connection, server, authorization }, REQUEST_MS));
      return clients.get(key)!.json(body ? 'POST' : 'GET', clusterPath('system', 'rewrap'), body);
    },
    async updateKubeconfigs(oldKey, newKey) {
      for (const path of [file, join(data, OPERATOR_KUBECONFIG), join(data, DEPLOYMENT, OPERATOR_KUBECONFIG)])
        replaceIn(path, await operatorToken(oldKey), await operatorToken(newKey));
    },
  };
}

async function folderStorage(data: string): Promise<Storage> {
  const ring = await localRootKey(data);
  return {
    keyFile: localRootKeyFile(data),
    ring,
    fingerprint: await fingerprintOf(ring),
    gradual: false,
    install: (next) => changeLocalRootKey(data, next),
  };
}

async function cloudflareStorage(data: string, worker: Client, timeoutMs: number): Promise<Storage> {
  const keyFile = rootKeyFile(data);
  // During a rotation the file is ahead of the variable.
  const resumes = existsSync(keyFile) && existsSync(`${keyFile}.rotation`);
  const ring = readRootKey(data, resumes ? undefined : process.env.GUNWALE_ROOT_KEY);
  if (ring === undefined) throw new UsageError(`Put the current root key in ${keyFile} or GUNWALE_ROOT_KEY.`);
  const target = await openTarget(chooseWorker({ data }, readRecord(data)));
  return {
    keyFile,
    ring,
    fingerprint: metadataOf(await deployInputs(target, data, ring)).keyId ?? (await fingerprintOf(ring)),
    gradual: true,
    ci: ciVariable(process.env),
    // Also if the ring is unchanged: the upload of an interrupted run may have left objects on the one before.
    async install(next, current) {
      const inputs = await deployInputs(target, data, current);
      const [config, secrets] = [await configWithRing(inputs, next), { GUNWALE_ROOT_KEY: next }];
      const { version } = await upload(await withCheckedDomains(target.account, inputs, config), secrets, []);
      writePrivately(keyFile, `${next}\n`, { flush: true });
      await verifyUpload(target.account, { config, secrets, version, deployed: inputs.deployed });
      await confirmVersion(worker, version, { data, timeoutMs });
    },
  };
}

/** Those of a `gunwale deploy` without flags. */
async function deployInputs({ account, config }: WorkerTarget, data: string, rootKey: string): Promise<Inputs> {
  const record = readRecord(data);
  const { deployed, dashboard } = await lookUpWorker(account, config.name);
  if (deployed === undefined) throw new UsageError(`The Worker ${config.name} does not exist in this account.`);
  const flags = { data, timeoutMs: REQUEST_MS, cluster: parseOptions([]) };
  const inputs = { flags, config, record, rootKey, egressKey: undefined, deployed, dashboard };
  if (record.worker === undefined && !hasRecordedUrl(inputs))
    throw new UsageError(
      `${record.url} is not an address of the Worker ${config.name}: check CLOUDFLARE_ENV and your login, or run gunwale deploy first.`,
    );
  return inputs;
}

/** For the record of an earlier release, which does not say which of two Workers with one key it belongs to. */
function hasRecordedUrl(inputs: Inputs): boolean {
  const { workersDevUrl, domains = [] } = inputs.dashboard?.worker ?? {};
  const urls = [workersDevUrl, metadataOf(inputs).server, ...domains.map(({ pattern }) => `https://${pattern}`)];
  return urls.includes(inputs.record.url);
}

/**
 * Unlike `wrangler secret put`, an upload changes the secret and its fingerprint in one version. A
 * Durable Object keeps its secrets until it is reset, so the update is never deferred.
 */
async function configWithRing(inputs: Inputs, ring: string): Promise<Inputs['config']> {
  const config = withImmediateUpdate((await planDeploy(inputs)).config);
  for (const note of dashboardNotes(config, inputs.dashboard?.worker)) say(`Note: ${note}`);
  const GUNWALE_DEPLOYMENT = JSON.stringify({ ...metadataOf(inputs), keyId: await fingerprintOf(ring) });
  return { ...config, vars: { ...config.vars, GUNWALE_DEPLOYMENT } };
}
