/** A simulation that stops loses nothing, and its probes have a bound on cost. */
import type { Guard } from '../guards.ts';

const TESTS = 'test/unit/controllers/workloads';

export const guards: Guard[] = [
  {
    guard: 'a stopped node gets no taint that evicts its pods',
    file: 'src/controllers/workloads/nodes/health.ts',
    find: 'isSimulated(node) && isStopped(node)',
    replace: 'false',
    test: `${TESTS}/stopped-nodes.test.ts > a node that is slow to resume loses no pod to a taint`,
  },
  {
    guard: "a stop does not overwrite a user's failure of a node",
    file: 'src/controllers/stopped-nodes.ts',
    find: "!['', 'True'].includes(readinessOf(node))",
    replace: 'false',
    test: `${TESTS}/stopped-nodes.test.ts > a failure that a user has set outlasts the stop, and a real node's status is left alone`,
  },
  {
    guard: 'a probe sets no timer beyond any date',
    file: 'src/controllers/workloads/kubelet/probes.ts',
    find: 'time - now < NEVER_MS',
    replace: 'true',
    test: `${TESTS}/kubelet-probes.test.ts > with strict simulation > the largest numbers set no timer`,
  },
];
