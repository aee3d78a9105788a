/** Decides which Worker and account a command acts on. Nothing later reads the environment for either. */
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { environmentConfig, folderAccountId, loadDotEnv, type WranglerConfig } from '../../local/wrangler.ts';
import { type Account, openAccount } from '../shared/cloudflare-api.ts';
import { say } from '../shared/output.ts';
import { namedProfile } from './folder-login.ts';
import type { DeploymentRecord } from './state.ts';

interface Flags {
  data: string;
  name?: string;
  accountId?: string;
}

export interface WorkerChoice {
  /** Has the Worker's full name and no environments. Without `account_id`, the login decides. */
  config: WranglerConfig;
  /** What the data folder keeps of the choice. */
  recorded: Pick<DeploymentRecord, 'name' | 'accountId' | 'worker'>;
}

export interface WorkerTarget extends WorkerChoice {
  account: Account;
}

const FLAGS = [
  ['name', '--name'],
  ['accountId', '--account-id'],
] as const;

/** Makes no request. Throws UsageError if the flags, the environment and the data folder disagree. */
export function chooseWorker(flags: Flags, record: DeploymentRecord): WorkerChoice {
  loadDotEnv();
  const { CLOUDFLARE_ENV: environment, CLOUDFLARE_ACCOUNT_ID, CF_ACCOUNT_ID } = process.env;
  const { config, section } = environmentConfig(environment);
  checkFlags(flags, record, { name: section.name, accountId: section.account_id });
  const name = flags.name ?? record.name ?? config.name;
  const accountId = section.account_id ?? flags.accountId ?? record.accountId ?? config.account_id;
  const worker = section.name ?? (environment ? `${name}-${environment}` : name);
  if (!/^[a-z0-9_][a-z0-9_-]*$/.test(worker))
    throw new UsageError(`${JSON.stringify(worker)} is not the name of a Worker: check --name and CLOUDFLARE_ENV.`);
  const given = accountId || CLOUDFLARE_ACCOUNT_ID || CF_ACCOUNT_ID || record.workerAccountId;
  // The folder's own project decides only where nothing else does, so that it moves no deployment.
  const ofFolder = accountId || record.url ? undefined : folderAccountId(environment);
  const account = given || ofFolder;
  if (ofFolder !== undefined && ofFolder !== account)
    say(
      `Warning: wrangler would use the account ${oneLine(ofFolder)} of this folder's configuration. For that one, pass --account-id.`,
    );
  if ((record.worker ?? worker) !== worker && (record.url || !flags.name))
    throw otherDeployment(flags, `the Worker ${record.worker}, not to ${worker}: check CLOUDFLARE_ENV, also in .env`);
  if ((record.workerAccountId ?? account) !== account && (record.url || !flags.accountId))
    throw otherDeployment(
      flags,
      `the account ${record.workerAccountId}, not to ${account}: check --account-id and CLOUDFLARE_ACCOUNT_ID`,
    );
  if (environment) say(`CLOUDFLARE_ENV selects the Worker ${worker}.`);
  return { config: { ...config, name: worker, account_id: account }, recorded: { name, accountId, worker } };
}

const otherDeployment = ({ data }: Flags, reason: string): UsageError =>
  new UsageError(`${data} belongs to ${reason}, or choose another --data. Nothing was changed.`);

function checkFlags(flags: Flags, record: DeploymentRecord, section: Omit<Flags, 'data'>): void {
  for (const [field, flag] of FLAGS) {
    const given = flags[field];
    if (given === undefined) continue;
    if (given === '') throw new UsageError(`${flag} is empty.`);
    if (record.url && record[field] && given !== record[field])
      throw otherDeployment(flags, `the deployment at ${record.url}, whose ${flag} is ${record[field]}: omit the flag`);
    if (section[field] && given !== section[field])
      throw new UsageError(`CLOUDFLARE_ENV selects ${section[field]} in wrangler.toml: unset it, or omit ${flag}.`);
  }
}

export async function openTarget({ config, recorded }: WorkerChoice): Promise<WorkerTarget> {
  const account = await openAccount(config);
  const [name, profile] = [account.name && `${oneLine(account.name)} (${account.id})`, namedProfile()];
  say(`Using the Cloudflare account ${name || account.id}${profile ? `, with the wrangler profile ${profile}` : ''}.`);
  return { config: { ...config, account_id: account.id }, recorded, account };
}

/** For advice on how to select a Worker by its full name. */
export const nameFlag = (worker: string): string =>
  `--name ${worker}${process.env.CLOUDFLARE_ENV ? ' (without CLOUDFLARE_ENV)' : ''}`;
