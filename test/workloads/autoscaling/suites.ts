import { program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';
import { workloadComparison } from '../../suites/suites.ts';

export const autoscalerSuites = (): Suite[] => [
  { ...workloadComparison(), name: 'autoscaler', command: node('test/workloads/autoscaling/compare.ts') },
  {
    name: 'autoscaler-metrics-server',
    requires: [program('go')],
    prepare: [node('test/workloads/autoscaling/prepare.ts')],
    command: node('test/workloads/autoscaling/metrics-server.ts'),
    isolate: true,
  },
];
