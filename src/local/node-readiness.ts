import { setTimeout as sleep } from 'node:timers/promises';
import type { LocalCluster } from './cluster.ts';
import { UsageError } from './usage.ts';

const STALL_MS = 60_000;
const POLL_MS = 20;

interface Node {
  spec: { taints?: { key: string }[] };
  status?: { conditions?: { type: string; status: string }[] };
}

const isReady = ({ spec, status }: Node): boolean =>
  status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'True' &&
  !spec.taints?.some(({ key }) => key === 'node.kubernetes.io/not-ready');

/** Resolves when `count` nodes accept pods, or `stopping` is aborted. Throws UsageError if their number stops growing. */
export async function untilNodesReady(
  cluster: Pick<LocalCluster, 'get'>,
  count: number,
  stopping: AbortSignal,
): Promise<void> {
  let ready = 0;
  let deadline = performance.now() + STALL_MS;
  while (ready < count && !stopping.aborted) {
    if (performance.now() > deadline)
      throw new UsageError(`Only ${ready} of ${count} simulated nodes became Ready. Check the admission flags.`);
    // The list gets longer with the count.
    await sleep(POLL_MS + ready);
    // It fails while workerd restarts.
    const list = (await cluster.get('/api/v1/nodes').catch(() => undefined)) as { items?: Node[] } | undefined;
    const found = list?.items?.filter(isReady).length ?? 0;
    if (found > ready) [ready, deadline] = [found, performance.now() + STALL_MS];
  }
}
