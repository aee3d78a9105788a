import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { openEgress } from '../../egress/index.ts';
import { LOCAL_INGRESS_DOMAIN } from '../../machinery/meta/ingress.ts';
import { openFront } from '../cluster.ts';
import { DEVELOPMENT, openDataFolder } from '../data/data-folder.ts';
import { lockFolder } from '../data/folder-lock.ts';
import { FolderVersion, forDataFolder } from '../data/version-change.ts';
import { developmentCluster } from '../development.ts';
import { writePrivately } from '../files/files.ts';
import { refuseNodeFlags } from '../flags/nodes.ts';
import { processFlags } from '../flags/process.ts';
import { firstDevelopmentCommands, localUrl, writeLocalKubeconfigs } from '../kubeconfig/kubeconfig.ts';
import { applyServerContext, checkServerContext } from '../kubeconfig/server-context.ts';
import { parseOptions, UsageError } from '../options.ts';
import { serverTls } from '../pki/host-certificates.ts';
import { forwardSignals, signalChild } from '../platform/system.mjs';
import { projectFolder } from '../project.ts';
import { checkInputs } from '../setup.ts';
import { say } from '../usage.ts';
import { isCheckout, portableConfig, wranglerScript } from '../wrangler.ts';
import { dryRunOfNewFolder } from './dry-run.ts';

const DEFAULT_PORT = 8787;
/** Where wrangler keeps the Durable Objects. */
const STATE = 'state';

/**
 * `npm run dev`: `wrangler dev` on plain HTTP, with a kubeconfig that holds an administrator's token. kubectl sends no
 * token over plain HTTP (client-go drops it), so the kubeconfig leads through the TLS front, one port above; the egress service is two above.
 */
export async function dev(args: string[]): Promise<number> {
  const chosen = parseOptions(['--port', String(DEFAULT_PORT), ...args]);
  const data = join(chosen.data, DEVELOPMENT);
  const options = forDataFolder({ ...chosen, data }, existsSync(join(data, STATE)));
  const { suspend, 'dry-run': isDryRun } = processFlags.values(options);
  if (suspend?.length) throw new UsageError('--suspend applies only to gunwale start: omit it.');
  refuseNodeFlags(options);
  await checkServerContext(options);
  if (isDryRun && options.existing === undefined) return dryRunOfNewFolder(options);
  const settings = checkInputs(options);
  const record = openDataFolder(options, 1);
  const lock = await lockFolder(options.data);
  const {
    keys,
    setup,
    token,
    rootKey,
    variables: lines,
  } = await developmentCluster(options, record, isDryRun ? { controlLoops: 'none', gatewayApi: false } : {});
  const variables = join(options.data, 'variables.env');
  const egressKey = randomBytes(32).toString('hex');
  const url = localUrl(options.bindAddress, options.port + 1);
  const way = `GUNWALE_URL=${url}\nEGRESS_URL=http://127.0.0.1:${options.port + 2}/\nEGRESS_KEY=${egressKey}\n`;
  const ingress = `GUNWALE_INGRESS_DOMAIN=${LOCAL_INGRESS_DOMAIN}:${options.port + 1}\n`;
  writePrivately(variables, `${lines.join('\n')}\n${way}${ingress}`);
  const egress = await openEgress({ host: '127.0.0.1', port: options.port + 2 }, egressKey);
  const upstream = { port: options.port, host: '127.0.0.1' };
  const front = await openFront(
    { ...options, port: options.port + 1 },
    { tls: serverTls(keys.ca, () => setup.certificates), upstream, cfBlobHeader: 'cf-unused' },
  );
  if (!isDryRun) {
    const file = await writeLocalKubeconfigs(options.data, url, setup.trust, { token }, rootKey);
    const isCurrent = await applyServerContext(options, { url, kubeconfig: file });
    process.stdout.write(`\n${firstDevelopmentCommands(file, isCurrent)}\n`);
  }
  const child = wrangler(options.data, [
    'dev',
    '--local-protocol=http',
    '--upstream-protocol=http',
    '--ip',
    '127.0.0.1',
    '--port',
    String(options.port),
    '--env-file',
    variables,
    '--persist-to',
    join(data, STATE),
  ]);
  const exited = new AbortController();
  const exitCode = new Promise<number>((resolve) => child.on('exit', (code) => resolve(code ?? 0)));
  child.on('exit', () => exited.abort());
  try {
    await new FolderVersion(
      { address: upstream, rootKey, signal: exited.signal },
      options,
      settings,
      say,
    ).untilSettled();
    return isDryRun && !exited.signal.aborted ? 0 : await exitCode;
  } finally {
    signalChild(child, 'SIGTERM');
    await exitCode;
    front.close();
    egress.close();
    lock.close();
  }
}

/** An installed package may be read-only, so there wrangler runs in the data folder. */
function wrangler(data: string, args: string[]): ChildProcess {
  if (!isCheckout) writePrivately(join(data, 'wrangler.json'), JSON.stringify(portableConfig()));
  const child = spawn(process.execPath, [wranglerScript(), ...args], {
    stdio: 'inherit',
    env: { ...process.env, GUNWALE_DEV: 'true' },
    cwd: isCheckout ? projectFolder : data,
  });
  forwardSignals(child);
  process.on('disconnect', () => signalChild(child, 'SIGTERM'));
  return child;
}
