/** `gunwale deploy`. Every check precedes the upload, and every step can be repeated. */

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { operatorToken } from '../../apiserver/tenants/root-key.ts';
import { readEgressKey } from '../../local/commands/egress.ts';
import { DEPLOYMENT } from '../../local/data/data-folder.ts';
import { lockFolder } from '../../local/data/folder-lock.ts';
import { markDataFolder, writePrivately } from '../../local/files/files.ts';
import { dependsOnRelease } from '../../local/flags/release-check.ts';
import {
  dataFlag,
  firstCommands,
  kubeconfig,
  OPERATOR_KUBECONFIG,
  operatorKubeconfig,
  writeKubeconfigs,
} from '../../local/kubeconfig/kubeconfig.ts';
import { STOP_SIGNALS } from '../../local/process/signals.ts';
import type { Settings } from '../../local/settings.ts';
import { UsageError } from '../../local/usage.ts';
import { Client } from '../shared/client.ts';
import { confirm } from '../shared/confirm.ts';
import { say } from '../shared/output.ts';
import { clusterUrl } from '../shared/target.ts';
import { clearTextEgressWarning } from './bindings.ts';
import { ciVariable } from './ci.ts';
import { awaitVersion, confirmVersion, defersUpdates } from './code-update.ts';
import { addDeployContext, checkDeployContext } from './context.ts';
import { dashboardNotes } from './dashboard.ts';
import { withCheckedDomains } from './domains.ts';
import type { DeployFlags } from './flags.ts';
import { sharedParentWarning } from './ingress.ts';
import { lookUpWorker } from './look-up.ts';
import { locationWarning } from './placement.ts';
import { type Inputs, metadataOf, type Plan, planDeploy } from './plan.ts';
import { awaitReady, provision } from './provision.ts';
import { deploySettings, recordedFlags, warningsOf } from './settings.ts';
import { readRecord, readRootKey, rootKeyFile, saveRootKey, writeRecord } from './state.ts';
import { changesSettings, currentAddress, lookUpAddress, undoWarning } from './stored-settings.ts';
import { chooseWorker, openTarget, type WorkerChoice, type WorkerTarget } from './target.ts';
import { verifyUpload } from './verify.ts';
import { checkVersion, type DeployedVersion, deployedVersion } from './version.ts';
import { bundleOnly, upload } from './wrangler.ts';
import { ingressProblem, requireZones } from './zones.ts';

interface Uploaded {
  url: string;
  version: string;
}

const outdirArgs = ({ outdir }: DeployFlags): string[] => (outdir ? [`--outdir=${resolve(outdir)}`] : []);

export async function deploy(flags: DeployFlags): Promise<void> {
  // A regular exit stops wrangler and removes its secrets file.
  for (const signal of STOP_SIGNALS) process.on(signal, () => process.exit(130));
  const record = readRecord(flags.data);
  const settingsFor = (existing: DeployedVersion['existing']): Settings =>
    deploySettings({ ...flags, cluster: { ...flags.cluster, existing } }, flags.resetSettings ? {} : record.flags);
  // Most mistakes show before any request.
  settingsFor('unknown');
  const rootKey = readRootKey(flags.data, process.env.GUNWALE_ROOT_KEY);
  const egressKey = flags.egressKeyFile === undefined ? undefined : readEgressKey(flags.egressKeyFile);
  // Unlike destroy, deploy takes an empty --account-id for none.
  const choice = chooseWorker({ ...flags, accountId: flags.accountId || undefined }, record);
  if (!flags.dryRun) say(`Looking up the Worker ${choice.config.name} …`);
  const target = flags.dryRun ? undefined : await openTarget(choice);
  const { config } = target ?? choice;
  const found = target ? await lookUpWorker(target.account, config.name) : { deployed: undefined };
  const ci = ciVariable(process.env);
  const interactive = ci === undefined && process.stdin.isTTY && process.stderr.isTTY;
  const inputs: Inputs = { flags, config, record, rootKey, egressKey, ...found, ci, interactive };
  const plan = await planDeploy(inputs);
  checkDeployContext(inputs, plan);
  // Before any request to the deployment, whose address may lead to another Worker.
  const checked = target ? await withCheckedDomains(target.account, inputs, plan.config) : plan.config;
  if (target) await requireZones(target.account, inputs, checked);
  const version = await deployedCluster(inputs, plan, choice);
  const settings = settingsFor(version.existing);
  warn(inputs, plan, settings);
  const outcome = await checkVersion(flags, version, settings);
  const undone = undoWarning(version.cluster, flags, settings);
  await confirm([undone], flags);
  if (flags.dryRun && changesSettings(flags) && version.existing !== undefined && !version.cluster?.settings)
    say(
      'Note: the stored settings cannot be read. If the cluster exists, a deploy compares them before it changes them.',
    );
  if (target === undefined) return dryRun(flags, plan, settings, outcome);

  markDataFolder(flags.data);
  markDataFolder(join(flags.data, DEPLOYMENT));
  const lock = await lockFolder(join(flags.data, DEPLOYMENT));
  try {
    const uploaded = await uploadWorker(target, inputs, { ...plan, config: checked });
    await verifyUpload(target.account, { ...plan, version: uploaded.version, deployed: found.deployed });
    say(`Waiting for ${uploaded.url} …`);
    if (plan.cluster === undefined) await finishCodeUpgrade(flags, uploaded, plan.rootKey);
    else await finishCluster(flags, uploaded, plan.cluster.rootKey, settings, undone);
    await checkIngress(metadataOf(inputs).ingressDomain);
  } finally {
    lock.close();
  }
}

async function checkIngress(domain: string | undefined): Promise<void> {
  const problem = domain === undefined ? undefined : await ingressProblem(domain);
  if (problem !== undefined) say(`Warning: no Ingress can be reached yet: ${problem}.`);
}

/** Asks the deployment only if a flag depends on its version or may undo its settings. */
async function deployedCluster(inputs: Inputs, plan: Plan, choice: WorkerChoice): Promise<DeployedVersion> {
  const { flags, record, rootKey, deployed } = inputs;
  if (!flags.dryRun && deployed === undefined) return {};
  if (!dependsOnRelease(flags.cluster) && !changesSettings(flags)) return { existing: 'unknown' };
  const url = record.url ?? currentAddress(inputs) ?? plan.url;
  const looksUp = flags.dryRun && rootKey !== undefined && changesSettings(flags);
  return deployedVersion(url ?? (looksUp ? await lookUpAddress(choice) : undefined), rootKey);
}

function warn(inputs: Inputs, { config }: Plan, settings: Settings): void {
  const { flags, deployed = [], dashboard, egressKey } = inputs;
  const hasEgress = egressKey !== undefined || deployed.some(({ name }) => name.startsWith('EGRESS'));
  const warnings = [
    ...warningsOf(settings, hasEgress),
    clearTextEgressWarning(config, deployed),
    locationWarning(flags.locations),
    sharedParentWarning(inputs, config),
  ];
  const wildcards = [flags.wildcardZone && config.vars?.GUNWALE_HOST, flags.ingressDomain].filter(Boolean);
  const notes = [
    ...dashboardNotes(config, dashboard?.worker),
    ...wildcards.map(
      (host) => `*.${host} needs a proxied DNS record and an edge certificate, which deploy does not create.`,
    ),
    flags.workersDev === false &&
      dashboard?.worker?.workersDev &&
      'kubeconfigs and nodes that use the workers.dev address stop working.',
    defersUpdates(config) &&
      'wrangler.toml defers code updates. deploy waits for the replicas of default and system; other objects may follow later.',
  ];
  for (const warning of warnings) if (warning) say(`Warning: ${warning}`);
  for (const note of notes) if (note) say(`Note: ${note}`);
}

async function dryRun(
  flags: DeployFlags,
  { config, url, cluster }: Plan,
  settings: Settings,
  version: string,
): Promise<void> {
  await bundleOnly(config, outdirArgs(flags));
  const lines = [
    `Worker:    ${config.name}`,
    `Address:   ${url ?? (flags.workersDev === false ? 'that of an earlier --domain or --server' : 'unchanged, or workers.dev')}`,
    ...(flags.workersDev === undefined ? [] : [`           workers.dev is ${flags.workersDev ? 'on' : 'off'}`]),
    ...(flags.ingressDomain === undefined
      ? []
      : [`Ingresses: ${flags.ingressDomain ? `*.${flags.ingressDomain}` : 'none'}`]),
    `Version:   ${version}`,
    `Placement: ${JSON.stringify(cluster?.placement) ?? 'unchanged'}`,
    ...(config.worker_loaders ? ['Isolates:  one per cluster'] : []),
    `Settings:  ${
      Object.keys(settings)
        .filter((name) => name !== 'flags')
        .join(', ') || 'none given'
    }`,
    'Dry run: nothing was uploaded or saved.',
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
}

async function uploadWorker(
  { account, recorded }: WorkerTarget,
  { flags, record, rootKey, deployed }: Inputs,
  plan: Plan,
): Promise<Uploaded> {
  const { config, cluster } = plan;
  const named = { ...record, ...recorded, workerAccountId: record.url && record.workerAccountId };
  writeRecord(flags.data, { ...named, ...(deployed === undefined && { creating: true }) });
  if (plan.rootKey !== undefined && rootKey === undefined) {
    saveRootKey(flags.data, plan.rootKey);
    say(`Saved a new root key to ${rootKeyFile(flags.data)}.`);
  }
  const { version, targets } = await upload(config, plan.secrets, outdirArgs(flags));
  const host = targets
    .map((target) => /^(?:https:\/\/)?([\w.-]+)(?: \(custom domain.*)?$/.exec(target)?.[1])
    .find(Boolean);
  const url = plan.url ?? (host && `https://${host}`);
  if (!url)
    throw new UsageError(
      'The code was uploaded, but the Worker has no address: deploy again with --domain or --server.',
    );
  writeRecord(flags.data, {
    ...named,
    workerAccountId: account.id,
    creating: undefined,
    url,
    placement: JSON.stringify(cluster?.placement),
  });
  return { url, version };
}

async function finishCodeUpgrade(
  flags: DeployFlags,
  { url, version }: Uploaded,
  rootKey: string | undefined,
): Promise<void> {
  const anonymous = new Client({ server: url });
  await awaitVersion(anonymous, version, flags);
  await awaitReady(anonymous, flags);
  await confirmVersion(anonymous, version, flags);
  process.stdout.write(
    `Upgraded ${url}. It is configured by GUNWALE_CONFIG, so its settings and your kubeconfig are unchanged.\n`,
  );
  if (rootKey === undefined) return;
  const operator = await operatorKubeconfig(url, undefined, rootKey);
  for (const folder of [flags.data, join(flags.data, DEPLOYMENT)])
    writePrivately(join(folder, OPERATOR_KUBECONFIG), operator);
  say(`gunwale cluster uses ${join(flags.data, OPERATOR_KUBECONFIG)}.`);
  adviseBackup(flags.data);
}

function adviseBackup(data: string): void {
  if (existsSync(rootKeyFile(data)))
    say(`Back up ${rootKeyFile(data)}: Cloudflare cannot return it, and later deploys need it.`);
}

/** Its first use founds `system`, which needs every region. So that must not wait until one is down. */
async function foundSystem(operator: Client): Promise<void> {
  const system = operator.at(clusterUrl(operator.target.server, 'system'));
  await system.text('GET', '/version').catch(({ message }: Error) => {
    say(`Warning: cluster system does not respond, so no further cluster can be created yet: ${message}`);
  });
}

async function finishCluster(
  flags: DeployFlags,
  { url, version }: Uploaded,
  rootKey: string,
  settings: Settings,
  confirmed: string | undefined,
): Promise<void> {
  const { data } = flags;
  const token = await operatorToken(rootKey);
  const operator = new Client({ server: url, authorization: `Bearer ${token}` });
  // The earlier version may not know the settings, and its readiness says nothing about the new one.
  await awaitVersion(operator, version, flags);
  const { adminToken } = await provision(operator, flags, settings, confirmed);
  const record = readRecord(data);
  writeRecord(data, {
    ...record,
    flags: { ...(!flags.resetSettings && record.flags), ...recordedFlags(flags.cluster) },
  });
  // Written before the wait, because a rotated token is already in force.
  const configs = [
    kubeconfig(url, undefined, { token: adminToken }),
    await operatorKubeconfig(url, undefined, rootKey),
  ] as const;
  const copy = writeKubeconfigs(join(data, DEPLOYMENT), ...configs);
  const file = writeKubeconfigs(data, ...configs);
  await awaitReady(operator, flags);
  await confirmVersion(operator, version, flags);
  await foundSystem(operator);
  if (existsSync(join(data, 'cluster.json')))
    say(
      `${file} and the gunwale commands now point to Cloudflare. The next gunwale start points them back, but keeps ${copy}.`,
    );
  adviseBackup(data);
  const isCurrent = await addDeployContext(flags, url, configs[0]);
  const flag = dataFlag(data);
  process.stdout.write(
    `Ready on ${url}.\n\n${firstCommands(file, isCurrent)}  gunwale doctor${flag}\n  gunwale console${flag}\n\n`,
  );
}
