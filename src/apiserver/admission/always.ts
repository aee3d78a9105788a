import type { Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';

/** Says yes to everything, as no plugin would. */
export const alwaysAdmit: Plugin = { name: 'AlwaysAdmit', operations: [] };

/** Says no to everything. */
export const alwaysDeny: Plugin = {
  name: 'AlwaysDeny',
  operations: ['CREATE', 'UPDATE', 'DELETE', 'CONNECT'],
  admit: (attributes) => {
    throw refusal(attributes, 'admission control is denying all modifications');
  },
};
