import type { Controllers } from '../controller.ts';

export const nodeControllers: Controllers = {};
