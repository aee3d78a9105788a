import type { Controllers } from '../controller.ts';

export const schedulerControllers: Controllers = {};
