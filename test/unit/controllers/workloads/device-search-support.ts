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

function finish<T>(work: Sliced<T>): T {
  for (let next = work.next(); ; next = work.next()) if (next.done) return next.value;
}

export interface Options {
  limit?: number;
  stepsBeforePruning?: number;
  /** The results of earlier allocations. */
  allocated?: Tree[];
}

/** The outcome is `REQUEST=DEVICE` for each pick, or why there is none. */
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
  const one = new Search(catalog, requests, parts, options.stepsBeforePruning);
  try {
    const solution = finish(one.run(options.limit ?? NODE_STEPS));
    if (typeof solution === 'string') return { outcome: solution, steps: one.steps };
    return { outcome: solution.map((pick) => `${pick.alternative.name}=${pick.device.spec.name}`), steps: one.steps };
  } catch (error) {
    if (!(error instanceof AllocationError)) throw error;
    return { outcome: `error in claim ${error.claim}${error.message}`, steps: one.steps };
  }
}
