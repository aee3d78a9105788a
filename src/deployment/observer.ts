import type { Store } from '../protocol/storage/keyspace.ts';

/** Set by the local entry point only. It is applied when a tenant's keyspace client is built, not at each call. */
export const observer: { keyspace?(cluster: string, keyspace: Store): Store } = {};
