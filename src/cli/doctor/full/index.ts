/** `gunwale doctor --full`: checks what Gunwale assumes of Cloudflare. See docs/deploy.md. */
import { say } from '../../shared/output.ts';
import { interrupted, type Outcome, type Result, resultOf, skipped } from '../result.ts';
import type { FullName } from '../selection.ts';
import { alarmDelay } from './alarm.ts';
import { encodings, errorPages, requestLimits, userAgents } from './edge.ts';
import { ingressCertificate, ingressDns, ingressPages } from './ingress.ts';
import { roundTrips } from './round-trips.ts';
import { openSharedSocket } from './shared-socket.ts';
import { firstByte, openIdleLimit } from './silence.ts';
import { type FullCheck, type LongCheck, seconds, type TemporaryCluster } from './temporary-cluster.ts';
import { wake } from './wake.ts';
import { openSilentWatch, webSocketWatch } from './watches.ts';

/** They stay open during the other checks. The silent watch's write comes last, where it disturbs none of them. */
const LONG_CHECKS = {
  'shared socket': openSharedSocket,
  'idle limit': openIdleLimit,
  'silent watch': openSilentWatch,
} satisfies Record<string, LongCheck>;
type LongName = keyof typeof LONG_CHECKS;

const CHECKS: Record<Exclude<FullName, LongName>, FullCheck> = {
  'first byte': firstByte,
  encodings,
  'error pages': errorPages,
  'user agents': userAgents,
  'ingress dns': ingressDns,
  'ingress certificate': ingressCertificate,
  'ingress pages': ingressPages,
  'websocket watch': webSocketWatch,
  'round trips': roundTrips,
  'request limits': requestLimits,
  'tunnel backpressure': async (cluster) => (await import('./backpressure.ts')).tunnelBackpressure(cluster),
  'alarm delay': alarmDelay,
  wake,
};

const isLong = (name: FullName): name is LongName => Object.hasOwn(LONG_CHECKS, name);

/** The caller removes the cluster. */
export async function* runFullChecks(cluster: TemporaryCluster, names: FullName[]): AsyncGenerator<Result> {
  const { signal, silenceMs } = cluster.options;
  const creation = await resultOf('temporary cluster', cluster.create(), signal);
  yield creation;
  if (creation.status !== 'ok') return yield* names.map((name) => skipped(name, 'there is no temporary cluster'));
  if (names.includes('idle limit') || names.includes('silent watch'))
    say(`The silent watch takes ${seconds(silenceMs)}.`);
  const opened = new Map<LongName, ReturnType<LongCheck>>();
  for (const name of names.filter(isLong)) {
    opened.set(name, LONG_CHECKS[name](cluster));
    // Its watches must be the first, so that their requests own the sockets.
    if (name === 'shared socket') await opened.get(name)!.catch(() => undefined);
  }
  await Promise.allSettled(opened.values());
  let hasWebSockets = true;
  for (const name of names) {
    const run = async (): Promise<Outcome> => {
      if (isLong(name)) return (await opened.get(name)!)();
      if (name === 'tunnel backpressure' && !hasWebSockets) return { skipped: 'the websocket watch failed' };
      return CHECKS[name](cluster);
    };
    const result = signal.aborted ? interrupted(name) : await resultOf(name, run(), signal);
    if (name === 'websocket watch') hasWebSockets = result.status === 'ok';
    const assumptions = cluster.takeObservations();
    yield assumptions.length > 0 ? { ...result, assumptions } : result;
  }
}
