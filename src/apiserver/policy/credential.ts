import type { RequestInfo } from '../../machinery/api/identity.ts';
import type { Condition } from '../../protocol/storage/keyspace.ts';

/**
 * A credential that was accepted on cached records, such as a token's service account. A write commits on condition that
 * they are unchanged, and any other response waits for `verify`, so revocation is immediate without a round trip of its own.
 */
export interface UnverifiedCredential {
  conditions: Condition[];
  /** Throws 401 if the credential is revoked. */
  verify(consistency: 'linearizable' | 'any'): Promise<void>;
}

const VERBS: ReadonlySet<string> = new Set(['get', 'list', 'watch', 'create', 'update', 'patch', 'delete']);

/** Whether a request is one read, write or watch, whose own round trip can confirm what was assumed from caches. */
export const isSingleOperation = ({ isResourceRequest, verb, subresource }: RequestInfo): boolean =>
  isResourceRequest && VERBS.has(verb) && (subresource === '' || subresource === 'status');
