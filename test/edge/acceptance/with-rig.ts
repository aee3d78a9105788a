// Runs a command with KUBECONFIG set to a new rig, then prints what Cloudflare would have billed.
// usage: with-rig.ts [FLAG OF npm run edge]... -- COMMAND...
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { writePrivately } from '../../../src/local/files/files.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { execute } from '../../runner/execute.ts';
import { parseRigFlags } from '../flags.ts';
import { Monitor } from '../rig/monitor.ts';
import { startRig } from '../rig/rig.ts';

const separator = process.argv.indexOf('--');
const [program, ...args] = process.argv.slice(separator + 1);
if (separator < 0 || program === undefined) throw new Error('usage: with-rig.ts [FLAG]... -- COMMAND...');

const flags = parseRigFlags(process.argv.slice(2, separator));
/** Half of Cloudflare's limit, since its exact accounting is not public. An isolate and its gateway add two. */
const DEPTH_BUDGET = flags.isolateClusters ? 10 : 8;
// The transcripts were recorded as the user "admin", whom some responses name.
const token = randomUUID();
const settings = { staticTokens: `${token},admin,,system:masters`, ...flags.settings };
const rig = await startRig({
  ...flags,
  settings,
  port: 0,
  data: undefined,
  onLog: ({ message }) => console.error(message),
});
try {
  const ADMIN_KUBECONFIG = join(rig.data, 'admin.kubeconfig');
  writePrivately(ADMIN_KUBECONFIG, kubeconfig(rig.url, rig.ca, { token }));
  const monitor = new Monitor(rig);
  const env = { KUBECONFIG: rig.kubeconfig, KUBECACHEDIR: join(rig.data, 'cache'), ADMIN_KUBECONFIG };
  const { error } = await execute([program, ...args], { env });
  const report = await monitor.stop();
  console.error(`usage: ${JSON.stringify(report)}`);
  if (error !== undefined) throw new Error(`${program}: ${error}`);
  if (report.maxDepth > DEPTH_BUDGET) throw new Error(`Calls reached depth ${report.maxDepth}, above ${DEPTH_BUDGET}.`);
  if (report.cancelledRequests > 0) throw new Error(`${report.cancelledRequests} requests outlasted waitUntil.`);
} finally {
  await rig.stop();
}
