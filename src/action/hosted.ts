/** A preview on a deployment. Its kubeconfigs hold no token: the credential plugin gets fresh ones from the runner. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { kubeconfigText } from '../apiserver/tenants/kubeconfig.ts';
import { type Cluster, gunwale } from './command.ts';
import type { HostedInputs } from './inputs.ts';
import type { Plan } from './plan.ts';
import { annotate, exportVariable, log, saveState } from './runner.ts';

interface Identity {
  name: string;
  uid: string;
}

type Metadata = Identity & { annotations?: Record<string, string> };

interface Settled {
  spec: { from?: string };
  status?: { settings?: { ingress?: string } };
}

const systemKubeconfig = (folder: string): string => join(folder, 'system.kubeconfig');

const manage = (folder: string, verb: string, ...args: string[]): string =>
  gunwale(folder, 'cluster', verb, `--kubeconfig=${systemKubeconfig(folder)}`, ...args);

/** Returns nothing if the plan is to delete the preview. */
export function startHosted(folder: string, inputs: HostedInputs, plan: Plan): Cluster | undefined {
  const { name, operation } = plan;
  writeSystemKubeconfig(folder, inputs.server);
  if (operation === 'replace') claim(name, inputs.server);
  if (operation === 'delete') return void cleanUp(folder, name, findCluster(folder, name));
  if (operation === 'replace') log(manage(folder, 'delete', name, '--ignore-not-found'));

  const flags = [`--ttl=${inputs.ttl}`, ...(inputs.from ? [`--from=${inputs.from}`] : []), ...inputs.flags];
  // Waiting separately lets the post step delete a cluster that never becomes ready.
  const created = manage(folder, 'create', name, '--no-wait', '--output=json', ...flags);
  const { uid } = (JSON.parse(created) as { metadata: Identity }).metadata;
  saveState('cluster', JSON.stringify({ name, uid }));
  const { spec, status } = JSON.parse(manage(folder, 'update', name, '--output=json')) as Settled;
  const mayHaveUrls = spec.from !== undefined && (status?.settings?.ingress ?? 'off') !== 'off';
  const kubeconfig = join(folder, 'kubeconfig');
  writeFileSync(kubeconfig, manage(folder, 'kubeconfig', name, '--exec'), { mode: 0o600 });
  if (plan.keep) saveState('cluster', '');
  return { name, kubeconfig, systemKubeconfig: systemKubeconfig(folder), mayHaveUrls };
}

/** Deletes the cluster that the main step saved, but not a later one of the same name. */
export function stopHosted(folder: string, saved: string): void {
  const { name, uid } = JSON.parse(saved) as Identity;
  const found = findCluster(folder, name);
  if (found?.uid === uid) cleanUp(folder, name, found);
}

function findCluster(folder: string, name: string): Metadata | undefined {
  const { items } = JSON.parse(manage(folder, 'list', '--output=json')) as { items: { metadata: Metadata }[] };
  return items.find(({ metadata }) => metadata.name === name)?.metadata;
}

/** An owner may not delete what the operator has suspended, and that is no failure of the job. */
function cleanUp(folder: string, name: string, found: Metadata | undefined): void {
  if (found?.annotations?.['tenancy.gunwale.dev/suspended-by'] === undefined)
    log(manage(folder, 'delete', name, '--ignore-not-found'));
  else annotate('warning', `The operator has suspended cluster ${name}, so it stays until its TTL ends.`);
}

/** Keeps a second use of the action from replacing the preview of the first. */
function claim(name: string, server: string): void {
  const id = `${server} ${name}`;
  const claimed = (process.env.GUNWALE_ACTION_PREVIEWS ?? '').split(',');
  if (claimed.includes(id))
    throw new Error(`This job already has the preview ${name}. Give each use of the action its own "name".`);
  exportVariable('GUNWALE_ACTION_PREVIEWS', [...claimed, id].join(','));
}

function writeSystemKubeconfig(folder: string, server: string): void {
  const exec = {
    apiVersion: 'client.authentication.k8s.io/v1',
    command: 'gunwale',
    args: ['credential', '--audience=gunwale'],
    interactiveMode: 'IfAvailable',
    provideClusterInfo: true,
  };
  const names = { context: 'gunwale-system', user: 'gunwale-system' };
  const config = kubeconfigText({ server: `${server}/clusters/system`, caPem: undefined, user: { exec }, names });
  writeFileSync(systemKubeconfig(folder), config, { mode: 0o600 });
}
