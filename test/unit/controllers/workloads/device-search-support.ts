/** Runs the search for devices without a cluster. */

import type { Sliced } from '../../../../src/controllers/runtime/step-meter.ts';
import { Catalog } from '../../../../src/controllers/workloads/devices/candidates.ts';
import { Pools } from '../../../../src/controllers/workloads/devices/pools.ts';
import { AllocationError, requestsOf } from '../../../../src/controllers/workloads/devices/requests.ts';
import { Search } from '../../../../src/controllers/workloads/devices/search.ts';
import { Usage } from '../../../../src/controllers/workloads/devices/usage.ts';
import type { Tree } from '../../../e2e/api.ts';
import type { Scenario } from '../../../upstream/devices/scenario.ts';

/** What the scheduler gives the first node. */
const NODE_STEPS = 50_000_000;

export function finish<T>(work: Sliced<T>, meter = { work: 0 }): T {
  for (let next = work.next(); ; next = work.next()) {
    if (next.done) return next.value;
    meter.work += next.value;
  }
}

export interface Options {
  limit?: number;
  stepsBeforePruning?: number;
  /** The results of earlier allocations. */
  allocated?: Tree[];
}

/** The outcome is `REQUEST=DEVICE` for each pick, or why there is none. `work` is the steps that it has yielded. */
export function search({ classes, slices, nodes, steps }: Scenario, options: Options = {}) {
  const catalog = new Catalog(
    undefined,
    new Map(classes.map((one) => [one.metadata.name, one])),
    () => [],
    new Usage(),
  );
  catalog.usage.add(options.allocated ?? []);
  const parts = finish(finish(Pools.of(slices, undefined)).reachedBy(nodes[0]));
  const requests = steps[0]!.claims.flatMap(({ spec }, i) => requestsOf(spec.devices, i));
  // The API's default.
  for (const one of requests.flat()) if (one.count === 0) one.count = 1;
  const one = new Search(catalog, requests, parts, options.stepsBeforePruning);
  const meter = { work: 0 };
  try {
    const solution = finish(one.run(options.limit ?? NODE_STEPS), meter);
    if (typeof solution === 'string') return { outcome: solution, ...meter };
    return { outcome: solution.map((pick) => `${pick.alternative.name}=${pick.device.spec.name}`), ...meter };
  } catch (error) {
    if (!(error instanceof AllocationError)) throw error;
    return { outcome: `error in claim ${error.claim}${error.message}`, ...meter };
  }
}
