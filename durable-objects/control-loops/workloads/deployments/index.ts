import { type Controllers, managed } from '../controller.ts';
import { syncDeployment } from './deployment.ts';

export const deploymentControllers: Controllers = {
  deployment: managed('deployment-controller', syncDeployment),
};
