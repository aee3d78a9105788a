import type { Controllers } from '../controller.ts';

export const deploymentControllers: Controllers = {};
