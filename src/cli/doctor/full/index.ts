/** `gunwale doctor --full`: checks what Gunwale assumes of Cloudflare. See docs/deploy.md. */
import { say } from '../../output.ts';
import { interrupted, type Result, resultOf, skipped } from '../result.ts';
import type { FullName } from '../selection.ts';
import { alarmDelay } from './alarm.ts';
import { roundTrips } from './round-trips.ts';
import { type FullCheck, seconds, type TemporaryCluster } from './temporary-cluster.ts';
import { wake } from './wake.ts';
import { openSilentWatch, webSocketWatch } from './watches.ts';

const CHECKS: Record<Exclude<FullName, 'silent watch'>, FullCheck> = {
  'websocket watch': webSocketWatch,
  'round trips': roundTrips,
  'tunnel backpressure': async (cluster) => (await import('./backpressure.ts')).tunnelBackpressure(cluster),
  'alarm delay': alarmDelay,
  wake,
};

/** The caller removes the cluster. */
export async function* runFullChecks(cluster: TemporaryCluster, names: FullName[]): AsyncGenerator<Result> {
  const { signal, silenceMs } = cluster.options;
  const creation = await resultOf('temporary cluster', cluster.create(), signal);
  yield creation;
  if (creation.status !== 'ok') return yield* names.map((name) => skipped(name, 'there is no temporary cluster'));
  // It stays open during the other checks, and its write comes last, where it disturbs none of them.
  const silent = names.includes('silent watch') ? openSilentWatch(cluster) : undefined;
  if (silent !== undefined) say(`The silent watch takes ${seconds(silenceMs)}.`);
  await silent?.catch(() => undefined);
  let hasWebSockets = true;
  for (const name of names) {
    const run = async (): ReturnType<FullCheck> => {
      if (name === 'silent watch') return (await silent!)();
      if (name === 'tunnel backpressure' && !hasWebSockets) return { skipped: 'the websocket watch failed' };
      return CHECKS[name](cluster);
    };
    const result = signal.aborted ? interrupted(name) : await resultOf(name, run(), signal);
    if (name === 'websocket watch') hasWebSockets = result.status === 'ok';
    yield result;
  }
}
