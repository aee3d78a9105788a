import { CONTROLLERS } from '../../runner/areas.ts';
import { program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';
import { workloadComparison } from '../suites.ts';

export const autoscalerSuites = (): Suite[] => [
  {
    ...workloadComparison(),
    name: 'autoscaler',
    description: "The autoscaler decides as upstream's does",
    command: node('test/upstream/autoscaling/compare.ts'),
  },
  {
    name: 'autoscaler-metrics-server',
    description: 'The autoscaler works with a real metrics-server',
    covers: [...CONTROLLERS, 'src/apiserver'],
    requires: [program('go')],
    prepare: [node('test/upstream/autoscaling/prepare.ts')],
    command: node('test/upstream/autoscaling/metrics-server.ts'),
    isolate: true,
  },
];
