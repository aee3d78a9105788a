import type { Controllers } from '../controller.ts';

export const networkControllers: Controllers = {};
