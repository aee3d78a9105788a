// `npm run edge`: runs the rig in the foreground until a signal arrives.
import { join } from 'node:path';
import { writePrivately } from '../../src/local/files/files.ts';
import { firstCommands } from '../../src/local/kubeconfig/kubeconfig.ts';
import { parseRigFlags } from './flags.ts';
import { Monitor } from './rig/monitor.ts';
import { startRig } from './rig/rig.ts';

// Miniflare ends workerd when this process exits. Acknowledged writes are already on disk.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(0));

try {
  const rig = await startRig({
    ...parseRigFlags(process.argv.slice(2)),
    bucket: true,
    onLog: ({ message }) => console.error(message),
  });
  const usage = join(rig.data, 'usage.json');
  new Monitor(rig, (report) => writePrivately(usage, `${JSON.stringify(report, null, 2)}\n`));
  console.log(`Ready after ${process.uptime().toFixed(2)} s on ${rig.url}. Ctrl-C ends it.`);
  console.log(`Billing counts and memory samples: ${usage}\n\n${firstCommands(rig.kubeconfig)}`);
} catch (error) {
  const { message, code } = error as NodeJS.ErrnoException;
  console.error(`edge rig: ${message}${code === 'EADDRINUSE' ? '. Choose another port with --port.' : ''}`);
  process.exitCode = 1;
}
