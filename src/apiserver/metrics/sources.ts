import type { Bindings } from '../../protocol/bindings.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { loopsObject } from '../../protocol/services/loops-object.ts';
import type { ProcessStats } from '../../protocol/services/process-stats.ts';
import type { QueueStats } from '../../protocol/services/stats.ts';
import { within } from '../../protocol/within.ts';

const TIMEOUT_MS = 3_000;

/** What a scrape reads outside its isolate. A source that is absent or fails gives undefined. */
export interface MetricSources {
  /** Also makes the control loops' isolate report its counters. */
  queues(generation: number): Promise<QueueStats[] | undefined>;
  process(): Promise<ProcessStats | undefined>;
}

export function metricSources(env: Bindings, tenant: string, placement?: Placement): MetricSources {
  return {
    queues: (generation) => read('loops', loopsObject(env, tenant, generation, placement?.locations[0])),
    // All clusters share the processes, so their load is shown only to the operator's.
    process: () => read('launcher', traitsOf(tenant).trusted ? env.PROCESS_STATS : undefined),
  };
}

async function read<T>(host: string, source: Pick<Fetcher, 'fetch'> | undefined): Promise<T | undefined> {
  if (source === undefined) return undefined;
  try {
    const response = await within(TIMEOUT_MS, source.fetch(`http://${host}/stats`));
    const text = await response.text();
    if (!response.ok) throw new Error(`status ${response.status}: ${text}`);
    // The first release's control loops take any request for a notification, and send no body.
    return text === '' ? undefined : (JSON.parse(text) as T);
  } catch (error) {
    logPlatformError(`metrics of the ${host}`, error);
    return undefined;
  }
}
