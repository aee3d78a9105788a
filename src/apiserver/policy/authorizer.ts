import type { UserInfo } from '../../machinery/api/identity.ts';
import type { Keyspace, Requirement } from '../../protocol/storage/keyspace.ts';
import type { parseAbacPolicy } from '../config/authz/abac.ts';
import type { FieldRequirement } from '../request/selectors.ts';
import type { PolicyBundle } from './bundle.ts';

/** What an authorizer decides about: a RequestInfo with its user, or the spec of an access review. */
export interface Attributes {
  user: UserInfo;
  verb: string;
  isResourceRequest: boolean;
  /** Only for non-resource requests. */
  path: string;
  group: string;
  version: string;
  resource: string;
  subresource: string;
  namespace: string;
  name: string;
  /** Requirements of the field selector, for authorizers that look at it (Node). */
  fieldSelector?: readonly FieldRequirement[];
  /** Requirements of the label selector, for webhooks. */
  labelSelector?: readonly Requirement[];
}

export type Decision = 'allow' | 'deny' | 'noOpinion';

/** An authorizer's answer; `reason` is shown in reviews and after the refusal. */
export interface Verdict {
  decision: Decision;
  reason: string;
  /** What kept the authorizer from its answer: a request that is not allowed by another fails with it. */
  error?: string;
}

/** One authorizer of a cluster. */
export type Authorizer = (attributes: Attributes, data: AuthorizationData) => Verdict | Promise<Verdict>;

/** The authorizers of a cluster behind the one for superusers, in the order that they are asked. */
export interface AuthorizerChain {
  readonly authorizers: readonly Authorizer[];
  /** Their types, in the same order. */
  readonly types: readonly string[];
  /** Lines of the ABAC policy. */
  readonly abac: ReturnType<typeof parseAbacPolicy>;
}

/** What authorizers may look at besides the attributes. */
export interface AuthorizationData {
  bundle: PolicyBundle;
  keyspace: Keyspace;
  chain: AuthorizerChain;
}
