import type { Controllers } from '../controller.ts';

export const setControllers: Controllers = {};
