import { program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';
import { workloadComparison } from '../suites.ts';

export const autoscalerSuites = (): Suite[] => [
  { ...workloadComparison(), name: 'autoscaler', command: node('test/upstream/autoscaling/compare.ts') },
  {
    name: 'autoscaler-metrics-server',
    requires: [program('go')],
    prepare: [node('test/upstream/autoscaling/prepare.ts')],
    command: node('test/upstream/autoscaling/metrics-server.ts'),
    isolate: true,
  },
];
