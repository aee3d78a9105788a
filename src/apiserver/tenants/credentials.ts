/** The subresources `kubeconfig`, `login`, `credentials` and `rotate` of a `Cluster`, as the Worker and the CLI see them. */

export interface CredentialRequest {
  /** Without `user` and `groups`, the credential is an administrator's. */
  user?: string;
  groups?: string[];
  expirationSeconds?: number;
}

export interface CredentialInfo {
  id: string;
  user: string;
  groups: string[];
  issuedAt: string;
  expiresAt: string;
  /** A user of cluster `system`, or the user themselves for their own sign-in link. */
  issuedBy: string;
  /** Set on a sign-in link that has not been opened, and on a console session. */
  link?: object;
  session?: boolean;
  /** Set on a credential that its user obtained through `login`. */
  login?: boolean;
}

export const MAX_LOGIN_SECONDS = 3600;

/** The OIDC providers that `system` trusts. */
export interface LoginProviders {
  items: { url: string; audiences: string[]; certificateAuthority: string }[];
}

export interface NewCredential extends CredentialInfo {
  token: string;
}

export interface KubeconfigResponse extends NewCredential {
  /** PEM roots of the server's certificate. Empty if the cluster has none set. */
  certificateAuthority: string;
}

export interface CredentialList {
  items: CredentialInfo[];
}

export interface Revocation extends CredentialList {
  /** Replicas that may still serve stale reads to the revoked credentials. */
  unconfirmedReplicas: number;
  /** In `system`: how many join tokens and credentials the nodes of revoked hosts have lost in other clusters. */
  nodeCredentials?: number;
}

export const KEY_KINDS = ['ca', 'service-account'] as const;
export type KeyKind = (typeof KEY_KINDS)[number];

export interface RotationStatus {
  /** The keys of which both an old and a new one are trusted. */
  rotating: KeyKind[];
}

export interface RotationResult extends RotationStatus {
  changed: KeyKind[];
}
