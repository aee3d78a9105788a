import type { Config } from './index.ts';

/**
 * The uid that tokens and Ingress names are bound to. A deleted cluster that is restored from a backup keeps it, although
 * its storage has a new one.
 */
export const originalUidOf = ({ tenant }: Pick<Config, 'tenant'>): string => tenant.originalUid ?? tenant.uid;
