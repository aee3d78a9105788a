import type { Controllers } from '../controller.ts';

export const volumeControllers: Controllers = {};
