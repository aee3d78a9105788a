import { join } from 'node:path';
import { CONTROLLERS, LOCAL, NODES } from '../../runner/areas.ts';
import { CHECKOUT } from '../../runner/execute.ts';
import { program } from '../../runner/requirements.ts';
import { dialing, node, type Suite, suite } from '../../runner/suite.ts';

export const PROGRAM = join(CHECKOUT, 'node_modules/.cache/gunwale/gateway-conformance');

export const gatewayConformance: Suite = dialing({
  ...suite(
    'gateway-conformance',
    "The Gateway API's tests pass for the features that the class advertises, except four that need their own Host",
    [...NODES, ...CONTROLLERS, ...LOCAL, 'src/machinery', 'src/management'],
    node('test/upstream/gateway/main.ts'),
  ),
  prepare: [['go', 'test', '-C', import.meta.dirname, '-c', '-o', PROGRAM]],
  requires: [program('go')],
});
