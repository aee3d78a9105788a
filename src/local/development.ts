/** The keys and configuration that `npm run dev` and plain `wrangler dev` share. */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { workerConfig } from './cluster.ts';
import { type ClusterRecord, tenantOf } from './data/data-folder.ts';
import { writePrivately } from './files/files.ts';
import { serverAddresses } from './flags/network.ts';
import type { Options } from './options.ts';
import type { ClusterKeys } from './pki/certificates.ts';
import { localRootKey } from './pki/root-key.ts';
import { type Settings, settingsWithDefaults } from './settings.ts';
import { prepareKeys, readSetup, type Setup } from './setup.ts';

export interface DevelopmentCluster {
  keys: ClusterKeys;
  setup: Setup;
  /** The administrator's token. */
  token: string;
  rootKey: string;
  /** Lines of a dotenv file. */
  variables: string[];
}

export async function developmentCluster(
  options: Options,
  record: ClusterRecord,
  overrides: Settings = {},
): Promise<DevelopmentCluster> {
  const rootKey = await localRootKey(options.data);
  const keys = await prepareKeys(options, [serverAddresses(options)[0]]);
  const setup = readSetup(options, settingsWithDefaults(options), keys);
  const tokenFile = join(options.data, 'token');
  if (!existsSync(tokenFile)) writePrivately(tokenFile, randomBytes(24).toString('hex'));
  const token = readFileSync(tokenFile, 'utf8');
  const config = JSON.parse(workerConfig(options, tenantOf(record), keys)) as Settings;
  const json = JSON.stringify({
    ...config,
    serverCA: setup.fields.serverCA,
    explicitIdentity: true,
    // wrangler dev requests no client certificate, so one in `request.cf` proves nothing.
    edgeClientCertificates: false,
    staticTokens: `${token},kubernetes-admin,kubernetes-admin,"system:masters"\n${config.staticTokens}`,
    ...overrides,
  });
  // dotenv would end the value at a quote and expand a dollar sign.
  const escaped = json.replaceAll("'", '\\u0027').replaceAll('$', '\\u0024');
  return {
    keys,
    setup,
    token,
    rootKey,
    variables: [`GUNWALE_CONFIG='${escaped}'`, `GUNWALE_ROOT_KEY=${rootKey}`, 'GUNWALE_LOCAL_FETCH=1'],
  };
}
