/** The process behind `startCluster`: runs one cluster and its clones until the test process disconnects. */

import { startClusterWithNodes } from '../../cli/host/start-cluster.ts';
import '../../local/polyfills.ts';
import { once } from 'node:events';
import { throwawayOptions, withTemporaryFolder } from '../../local/data/throwaway.ts';
import { forDataFolder } from '../../local/data/version-change.ts';
import { localNotices } from '../../local/flags/commands.ts';
import { parseFlags, printNotices } from '../../local/flags/parse.ts';
import { untilNodesReady } from '../../local/node-readiness.ts';
import { onStopSignal } from '../../local/process/signals.ts';
import { webhookHint } from '../../local/process/webhook-hint.ts';
import { escapeControls } from '../../local/terminal.ts';
import { say } from '../../local/usage.ts';
import type { CallMessage, ReplyMessage } from '../messages.ts';
import { Clones } from './clones.ts';
import { flagsOf } from './flags.ts';
import { Sessions } from './sessions.ts';

const stopping = new AbortController();
const stopped = once(stopping.signal, 'abort');
onStopSignal(() => stopping.abort());
if (!process.connected) stopping.abort();
// Their reader may be gone before the cleanup is done.
for (const stream of [process.stdout, process.stderr]) escapeControls(stream.on('error', () => {}));

const reply = (message: ReplyMessage): Promise<unknown> => new Promise((sent) => process.send!(message, sent));

async function serve(id: number, flags: string[], folder: string): Promise<void> {
  const parsed = parseFlags(flags);
  const options = throwawayOptions(flags, folder);
  printNotices(localNotices('start', { ...parsed, existing: forDataFolder(options).existing }));
  const cluster = await startClusterWithNodes(options, say, stopping.signal, webhookHint(say));
  try {
    await untilNodesReady(cluster, Number(options.values['simulated-nodes'] ?? 0), stopping.signal);
    if (stopping.signal.aborted) return;
    const clones = new Clones(cluster, options, folder);
    const sessions = new Sessions(clones, folder, stopping.signal);
    await sessions.listen();
    const own = sessions.publish({ name: 'default', kubeconfig: cluster.kubeconfig, url: cluster.url });
    process.on('message', (call: CallMessage) => void sessions.answer(call, own).then(reply));
    await reply({ id, cluster: own });
    await stopped;
    // The user's own data folder stays.
    if ('data' in parsed.given) await clones.removeAll();
  } finally {
    await cluster.stop();
  }
}

const [first] = (await Promise.race([once(process, 'message'), stopped])) as [CallMessage];
if (!stopping.signal.aborted && first.method === 'start')
  await withTemporaryFolder((folder) => serve(first.id, flagsOf(first.options), folder)).catch(({ message }: Error) =>
    stopping.signal.aborted ? say(`gunwale: ${message}`) : reply({ id: first.id, error: message }),
  );
// At once: the clones' ports are open, and so are those of a start that failed half-way.
process.exit();
