import { forEachRelease } from '../../reference/release.ts';
import { API, CONTROLLERS } from '../../runner/areas.ts';
import { networkNamespace, program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';

/** Kubernetes' own integration tests, on each release. */
export const integrationSuites = (): Suite[] =>
  forEachRelease([
    {
      name: 'integration',
      description: "Upstream's integration tests pass",
      covers: [...API, ...CONTROLLERS],
      command: node('test/upstream/integration/main.ts'),
      isolate: true,
      prepare: [node('test/upstream/integration/prepare.ts')],
      requires: [networkNamespace, program('go')],
    },
  ]);
