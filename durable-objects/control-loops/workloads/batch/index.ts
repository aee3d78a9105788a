import type { Controllers } from '../controller.ts';

export const batchControllers: Controllers = {};
