import { type Controllers, managed } from '../controller.ts';
import { syncDeployment } from './deployment.ts';
import { syncDisruption } from './disruption.ts';

export const deploymentControllers: Controllers = {
  deployment: managed('deployment-controller', syncDeployment),
  disruption: managed('disruption-controller', syncDisruption),
};
