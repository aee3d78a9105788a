/** Has the cluster's health judged again when a client's probe shows a change, which no write would tell the controllers. */
import { isFailedProbe, type Probe } from '../../machinery/meta/probes.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { controllerWork, enqueue } from '../../protocol/services/controller-work.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { runsWorkloads } from '../config/fields/workloads.ts';
import type { RequestContext } from '../context/context.ts';
import type { AppDeps } from './deps.ts';

/** Whether the last probes failed, by cluster and subject. */
const outcomes = new ExpiringCache<boolean>(2_000, 5 * 60_000, 256);

/** The edge's own 429 says nothing of the application. */
const isConclusive = ({ status, message }: Probe): boolean => status !== 429 || message === undefined;

/** `subject`: names what was probed. Never throws. */
export async function noteOutcome(
  { tenant, config, policy, request }: RequestContext,
  { loopback }: AppDeps,
  subject: string,
  probes: readonly Probe[],
): Promise<void> {
  const hasFailed = probes.some(isFailedProbe);
  if (probes.length === 0 || request.signal.aborted || !(hasFailed || probes.every(isConclusive))) return;
  const key = `${tenant}/${subject}`;
  const before = outcomes.get(key, Date.now());
  outcomes.set(key, hasFailed, Date.now());
  if (before === hasFailed || loopback !== undefined || !runsWorkloads(config)) return;
  const operations = [enqueue([controllerWork('workload-health', 'probe')])];
  await policy.bare.records.propose({ conditions: [], operations }).catch((error: unknown) => {
    // Expires at once, so that the next probe tries again.
    outcomes.set(key, hasFailed, Date.now(), 0);
    logPlatformError("reporting a probe's outcome", error);
  });
}
