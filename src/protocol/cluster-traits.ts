/** All that differs between `default`, `system` and the clusters that are created from a `Cluster` object. */

export interface ClusterTraits {
  /** Served without a path prefix or host name of its own, so it has the advertised address and the shared host's headers. */
  servedAtRoot: boolean;
  /** Of the default issuer of service account tokens. */
  issuerHasUid: boolean;
  continueTokensHaveUid: boolean;
  annotatesAuditEvents: boolean;
  /** Generating an RSA key would take most of the time that creating a cluster takes. */
  signingAlgorithm: 'RS256' | 'ES256';
  /** It may have the settings that belong to the deployment. The others inherit some of them. */
  hasDeploymentSettings: boolean;
  acceptsAdminToken: boolean;
  acceptsOperatorToken: boolean;
  /** The directory holds its placement and members, and proves its creation. Otherwise the bindings place it. */
  inDirectory: boolean;
  /** Limits apply even if none is set, and it gets only a share of what all clusters use. */
  limitedByDefault: boolean;
  /** Owners are its clients, so limits apply to each user. Its storage limit does not bind the operator. */
  limitsPerUser: boolean;
  /** Its administrators are the operator: they may reach any address, manage replicas and see the processes' load. */
  trusted: boolean;
}

const CREATED: ClusterTraits = {
  servedAtRoot: false,
  issuerHasUid: true,
  continueTokensHaveUid: true,
  annotatesAuditEvents: true,
  signingAlgorithm: 'ES256',
  hasDeploymentSettings: false,
  acceptsAdminToken: false,
  acceptsOperatorToken: false,
  inDirectory: true,
  limitedByDefault: true,
  limitsPerUser: false,
  trusted: false,
};

const OPERATORS = { acceptsOperatorToken: true, inDirectory: false, limitedByDefault: false, trusted: true };

const SYSTEM: ClusterTraits = { ...CREATED, ...OPERATORS, limitsPerUser: true };

const DEFAULT: ClusterTraits = {
  ...OPERATORS,
  servedAtRoot: true,
  issuerHasUid: false,
  continueTokensHaveUid: false,
  annotatesAuditEvents: false,
  signingAlgorithm: 'RS256',
  hasDeploymentSettings: true,
  acceptsAdminToken: true,
  limitsPerUser: false,
};

export const CREATED_UID_PREFIX = 'c--';

/** `default` may have any other uid. */
export const traitsOf = (uid: string): Readonly<ClusterTraits> =>
  uid.startsWith(CREATED_UID_PREFIX) ? CREATED : uid === 'system' ? SYSTEM : DEFAULT;

export const traitsOfName = (name: string): Readonly<ClusterTraits> =>
  name === 'default' ? DEFAULT : name === 'system' ? SYSTEM : CREATED;
