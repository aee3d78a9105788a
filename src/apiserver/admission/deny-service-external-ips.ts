import { mapOf, texts } from '../../machinery/api/fields.ts';
import type { Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';

/** Lets services have no external addresses that they did not have before. */
export const denyServiceExternalIPs: Plugin = {
  name: 'DenyServiceExternalIPs',
  resources: ['/services'],
  operations: ['CREATE', 'UPDATE'],
  validate: (attributes) => {
    const known = new Set(texts(mapOf(attributes.old?.spec).externalIPs));
    if (texts(mapOf(attributes.object?.spec).externalIPs).every((ip) => known.has(ip))) return;
    throw refusal(attributes, 'Use of external IPs is denied by admission control');
  },
};
