/** Configures plain `wrangler dev` through .dev.vars, a file that `wrangler deploy` never reads. */
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { LOCAL_INGRESS_DOMAIN } from '../../machinery/meta/ingress.ts';
import { DEVELOPMENT, openDataFolder } from '../data/data-folder.ts';
import { developmentCluster } from '../development.ts';
import { readCertificates, writePrivately } from '../files/files.ts';
import { firstDevelopmentCommands, localUrl, writeLocalKubeconfigs } from '../kubeconfig/kubeconfig.ts';
import { parseOptions } from '../options.ts';
import { projectFile } from '../project.ts';
import { say, UsageError } from '../usage.ts';
import { portableConfig, wranglerScript } from '../wrangler.ts';
import { type WranglerFlags, wranglerFlags } from '../wrangler-flags.ts';

const VARIABLES = '.dev.vars';
const HEADER = '# The next line is generated for wrangler dev';
const GENERATED = new RegExp(`^${HEADER}\\r?\\n[^\\n]*\\n?`, 'gm');
const OWN_CONFIGURATION = /^[ \t\ufeff]*(export[ \t]+)?GUNWALE_(CONFIG|ROOT_KEY)[ \t]*=/m;

export async function configureWranglerDev(): Promise<number> {
  const flags = await wranglerFlags().catch((): WranglerFlags => {
    say(
      'The flags of wrangler cannot be read, so the kubeconfig has the address in wrangler.toml. Do not use --remote.',
    );
    return {};
  });
  if (flags['env-file'] !== undefined) return 0;
  const own = textOf(VARIABLES).replace(GENERATED, '');
  const { dev, vars } = portableConfig();
  if (OWN_CONFIGURATION.test(own || `${textOf('.env')}\n${textOf('.env.local')}`) || vars?.GUNWALE_CONFIG) {
    setVariables(own);
    process.stdout.write('Using your own GUNWALE_CONFIG or GUNWALE_ROOT_KEY. No kubeconfig is written.\n');
    return 0;
  }
  const port = flags.port ?? String(dev?.port ?? 0);
  if (port === '0')
    throw new UsageError('The kubeconfig is written before wrangler listens: choose a port with --port.');
  if (flags.remote && flags.remote !== 'false')
    throw new UsageError('wrangler dev --remote would upload the development keys: use gunwale deploy.');
  if (flags['local-protocol'] === 'http')
    process.stderr.write('kubectl sends no token over plain HTTP: omit --local-protocol, or use npm run dev.\n');

  const certificate = flags['https-cert-path'] ?? process.env.WRANGLER_HTTPS_CERT_PATH;
  const serverCA = certificate ? readCertificates('HTTPS certificate', certificate) : builtInCertificate();
  const options = parseOptions(['--port', port, '--data', projectFile('.gunwale', DEVELOPMENT)]);
  const { token, rootKey, variables } = await developmentCluster(options, openDataFolder(options, 1), { serverCA });
  const url = localUrl((flags.ip ?? dev?.ip ?? 'localhost').replace('*', 'localhost'), options.port);
  const addresses = [`GUNWALE_URL=${url}`, `GUNWALE_INGRESS_DOMAIN=${LOCAL_INGRESS_DOMAIN}:${options.port}`];
  setVariables([...variables, ...addresses].map((line) => `${HEADER}\n${line}\n`).join('') + own);
  const serverName = certificate ? undefined : 'localhost';
  const file = await writeLocalKubeconfigs(options.data, url, { authority: serverCA, serverName }, { token }, rootKey);
  process.stdout.write(`When wrangler is ready:\n${firstDevelopmentCommands(file)}`);
  return 0;
}

function textOf(name: string): string {
  return existsSync(projectFile(name)) ? readFileSync(projectFile(name), 'utf8') : '';
}

/** Even an empty .dev.vars would hide .env. */
function setVariables(text: string): void {
  if (text === textOf(VARIABLES)) return;
  if (text === '') rmSync(projectFile(VARIABLES));
  else writePrivately(projectFile(VARIABLES), text);
}

/** wrangler serves a self-signed certificate that is a constant in Miniflare, which does not export it. */
function builtInCertificate(): string {
  const source = readFileSync(createRequire(wranglerScript()).resolve('miniflare'), 'utf8');
  const found = source
    .match(/-----BEGIN CERTIFICATE-----\n[\w+/=\n]+-----END CERTIFICATE-----\n/g)
    ?.find((pem) => new X509Certificate(pem).checkHost('localhost'));
  if (found !== undefined) return found;
  throw new UsageError("wrangler's HTTPS certificate was not found: pass --https-cert-path and --https-key-path.");
}
