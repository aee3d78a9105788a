import { type Controllers, managed, optimistic } from '../../runtime/controller.ts';
import { syncDeployment } from './deployment.ts';
import { syncDisruption } from './disruption.ts';

export const deploymentControllers = {
  deployment: optimistic(managed('deployment-controller', syncDeployment)),
  disruption: managed('disruption-controller', syncDisruption),
} satisfies Controllers;
