import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid, UserInfo } from '../../machinery/api/identity.ts';
import type { Config } from '../config/index.ts';
import type { Outbound } from '../outbound/index.ts';
import type { UnverifiedCredential } from '../policy/credential.ts';
import type { IssuedCredential } from '../policy/issued-credentials.ts';
import type { ClientRequest } from '../request/client-request.ts';

/** What authenticators of tokens may look at besides the token. */
export interface TokenDeps {
  config: Config;
  tenant: TenantUid;
  /** The bare keyspace: bound objects of tokens are read from it. */
  keyspace: KeyspaceView;
  now: () => Date;
  /** Reaches providers of tokens and webhooks. */
  outbound: Outbound;
  /** Waits so many milliseconds. */
  sleep: (milliseconds: number) => Promise<void>;
  /** Set where the token authenticates a request, as opposed to a TokenReview: anyone can cause that, so it must be cheap. */
  untrusted?: true;
  /** Path of the request that the token authenticates. */
  path?: string;
  /** Takes over the check of a token's stored objects; absent where that has to be made at once. */
  defer?: (credential: UnverifiedCredential) => void;
  /** Takes over the check that an issued credential is not revoked; absent if that has to be made at once. */
  onIssued?: (credential: IssuedCredential) => void;
  /** Receives the credential of the node that obtained a pod's token. */
  onObtainedWith?: (credential: IssuedCredential) => void;
  /** Set where one replica's state may authenticate the request, without a quorum. */
  passive?: boolean;
  /** The runtime's `waitUntil`. */
  keep?: ((work: Promise<unknown>) => void) | undefined;
  /** Calls the cluster's API as the server itself. */
  loopbackFetch?: ((request: Request) => Promise<Response>) | undefined;
  /** Add to the response and to the audit event; absent in a TokenReview. */
  warn?: (text: string) => void;
  annotate?: (key: string, value: string) => void;
}

/** What authenticators may look at besides the request. */
export interface AuthenticationDeps extends TokenDeps {
  /** Path of the request, which may be open to anonymous users. */
  path: string;
  /** Told when the request is rejected for an invalid credential, as opposed to a missing one. */
  onInvalid?: () => void;
  /** Receives the expiry of a client certificate, valid or not, in ms since 1970. */
  onCertificate?: (expires: number) => void;
}

export interface Authenticated {
  user: UserInfo;
  /** Texts for `Warning: 299` headers. */
  warnings?: string[];
}

/** What an authenticator found: who it is, or only what is to be warned of. */
type Finding = Authenticated | { user?: undefined; warnings: string[] };

/** Answers undefined where the request carries no credential of its kind; throws Unauthorized for a bad one. */
export type Authenticator = (
  request: ClientRequest,
  deps: AuthenticationDeps,
) => Promise<Finding | undefined> | Finding | undefined;
