import { MAX_SIMULATED_NODES } from '../../config/fields/workloads.ts';
import { type FlagGroup, setting } from './group.ts';
import { bool, integer } from './values.ts';

export const workloadFlags: readonly FlagGroup[] = [
  setting('workload-controllers', 'workloadControllers', {
    type: bool,
    default: 'false',
    help: 'run the workload controllers and the scheduler',
  }),
  setting('simulated-nodes', 'simulatedNodes', {
    type: integer(0, MAX_SIMULATED_NODES),
    default: '0',
    help: 'nodes whose pods become Ready without running; implies --workload-controllers',
  }),
];
