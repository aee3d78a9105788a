// Generated from the flag table by: npx vitest run flags --update

/**
 * The flags of `gunwale run` in camel case. An array repeats its flag. Defaults are in parentheses, except that the port is a
 * free one, the data folder is temporary, and there is one replica.
 */
export interface ClusterOptions {
  /** port to serve on; 0 picks a free one (6443) */
  port?: number | undefined;
  /** same as --port */
  securePort?: number | undefined;
  /** address to serve on (127.0.0.1) */
  bindAddress?: string | undefined;
  /** data folder (.gunwale) */
  data?: string | undefined;
  /** Raft replicas of a new data folder (3) */
  replicas?: number | undefined;
  /** 1: everything in one workerd; 2: API and replicas apart; the number of replicas: each replica apart (1) */
  processes?: number | undefined;
  /** give each of these resources its own Raft group in a new data folder: events, leases */
  shard?: string | readonly string[] | undefined;
  /** shards of a new data folder; 2 gives events and leases one together (1) */
  shards?: number | undefined;
  /** run each cluster's API server in an isolate of its own (false) */
  isolateClusters?: boolean | undefined;
  /** port of the API process's debugger on 127.0.0.1, for profiles */
  inspect?: number | undefined;
  /** suspend these clusters before anything of them runs; "gunwale cluster resume" ends that */
  suspend?: string | readonly string[] | undefined;
  /** how long to keep serving after a signal, while /readyz fails (0s) */
  shutdownDelayDuration?: string | undefined;
  /** keep listening while requests finish, and reject new ones with 429 (false) */
  shutdownSendRetryAfter?: boolean | undefined;
  /** time over which watches are ended at shutdown; 0: all at once (0s) */
  shutdownWatchTerminationGracePeriod?: string | undefined;
  /** fraction of HTTP/2 requests after which the client is told to reconnect (0) */
  goawayChance?: number | undefined;
  /** concurrent requests on an HTTP/2 connection; 0: 250 (0) */
  http2MaxStreamsPerConnection?: number | undefined;
  /** a watch without a timeout ends after this many seconds, up to twice as many; 0: never (1800) */
  minRequestTimeout?: number | undefined;
  /** time after which a request other than a watch or stream gets 504; with 0 only the client's timeout applies (0) */
  requestTimeout?: string | undefined;
  /** queue requests by FlowSchema; if false, the next two flags are plain limits per isolate, and 0 is no limit (true) */
  enablePriorityAndFairness?: boolean | undefined;
  /** concurrent reads; priority and fairness divides the sum of this flag and the next (400) */
  maxRequestsInflight?: number | undefined;
  /** concurrent writes (200) */
  maxMutatingRequestsInflight?: number | undefined;
  /** origins whose pages may call the API */
  corsAllowedOrigins?: string | readonly string[] | undefined;
  /** HSTS header of responses; not sent below /clusters/NAME, where the host is shared, except for default */
  strictTransportSecurityDirectives?: string | readonly string[] | undefined;
  /** call webhooks and aggregated APIs at a ready endpoint if there is one; if false, always at the Service's cluster IP (true) */
  enableAggregatorRouting?: boolean | undefined;
  /** turn a redirect from an aggregated API into 502 (true) */
  aggregatorRejectForwardingRedirect?: boolean | undefined;
  /** serving certificate, followed by its chain, in place of the generated one */
  tlsCertFile?: string | undefined;
  /** its key */
  tlsPrivateKeyFile?: string | undefined;
  /** serving certificate for the given names, or else for those in it; may be repeated */
  tlsSniCertKey?: string | readonly string[] | undefined;
  /** more host names and IP addresses for the generated certificate */
  tlsSan?: string | readonly string[] | undefined;
  /** folder with apiserver.crt and apiserver.key, which are generated if both are missing */
  certDir?: string | undefined;
  /** oldest TLS version, from VersionTLS10 to VersionTLS13 (VersionTLS12) */
  tlsMinVersion?: string | undefined;
  /** cipher suites before TLS 1.3, by Go's names */
  tlsCipherSuites?: string | readonly string[] | undefined;
  /** allowed key exchanges, by Go's CurveID: 23 is P-256, 29 X25519, 4588 X25519MLKEM768 */
  tlsCurvePreferences?: string | readonly string[] | undefined;
  /** serve HTTP/1.1 only (false) */
  disableHttp2Serving?: boolean | undefined;
  /** CAs to publish as kube-root-ca.crt, in place of the server's */
  rootCaFile?: string | undefined;
  /** address of the server in /api and in jwks_uri */
  externalHostname?: string | undefined;
  /** CAs of kubelets' certificates; by default any is accepted */
  kubeletCertificateAuthority?: string | undefined;
  /** certificate to present to kubelets; by default the signing CA issues one */
  kubeletClientCertificate?: string | undefined;
  /** its key */
  kubeletClientKey?: string | undefined;
  /** node addresses at which kubelets are called (Hostname,InternalDNS,InternalIP,ExternalDNS,ExternalIP) */
  kubeletPreferredAddressTypes?: string | readonly string[] | undefined;
  /** for nodes that report no port (10250) */
  kubeletPort?: number | undefined;
  /** certificate to present to aggregated API servers; by default a generated one */
  proxyClientCertFile?: string | undefined;
  /** its key */
  proxyClientKeyFile?: string | undefined;
  /** CA that signs CertificateSigningRequests; by default the cluster's */
  clusterSigningCertFile?: string | undefined;
  /** its key */
  clusterSigningKeyFile?: string | undefined;
  /** longest lifetime of the certificates that it signs (8760h0m0s) */
  clusterSigningDuration?: string | undefined;
  /** AuthenticationConfiguration: OpenID issuers and anonymous access */
  authenticationConfig?: string | undefined;
  /** serve requests without credentials as system:anonymous; off with AlwaysAllow (true) */
  anonymousAuth?: boolean | undefined;
  /** OpenID issuer whose tokens are accepted */
  oidcIssuerUrl?: string | undefined;
  /** audience of its tokens */
  oidcClientId?: string | undefined;
  /** the issuer's CA, in place of the public roots */
  oidcCaFile?: string | undefined;
  /** claim with the user name (sub) */
  oidcUsernameClaim?: string | undefined;
  /** prefix of user names, or - for none; by default the issuer and #, except for the email claim */
  oidcUsernamePrefix?: string | undefined;
  /** claim with the groups */
  oidcGroupsClaim?: string | undefined;
  /** prefix of groups */
  oidcGroupsPrefix?: string | undefined;
  /** accepted signature algorithms (RS256) */
  oidcSigningAlgs?: string | readonly string[] | undefined;
  /** claim that tokens must have; may be repeated */
  oidcRequiredClaim?: string | readonly string[] | undefined;
  /** kubeconfig of the TokenReview webhook */
  authenticationTokenWebhookConfigFile?: string | undefined;
  /** version of the TokenReview (v1beta1) */
  authenticationTokenWebhookVersion?: string | undefined;
  /** how long its responses are cached (2m) */
  authenticationTokenWebhookCacheTtl?: string | undefined;
  /** the front proxy's CA */
  requestheaderClientCaFile?: string | undefined;
  /** common names of the front proxy; any if empty */
  requestheaderAllowedNames?: string | readonly string[] | undefined;
  /** headers with the user name */
  requestheaderUsernameHeaders?: string | readonly string[] | undefined;
  /** headers with the uid */
  requestheaderUidHeaders?: string | readonly string[] | undefined;
  /** headers with the groups */
  requestheaderGroupHeaders?: string | readonly string[] | undefined;
  /** prefixes of headers with extra attributes */
  requestheaderExtraHeadersPrefix?: string | readonly string[] | undefined;
  /** CSV lines: token,user,uid,"group1,group2" */
  tokenAuthFile?: string | undefined;
  /** CAs of client certificates, in addition to the cluster's */
  clientCaFile?: string | undefined;
  /** accept the bootstrap tokens stored in kube-system (true) */
  enableBootstrapTokenAuth?: boolean | undefined;
  /** the first signs and all are accepted; by default https://kubernetes.default.svc, with /UID outside "default" */
  serviceAccountIssuer?: string | readonly string[] | undefined;
  /** a token must be for one of these; by default the issuers */
  apiAudiences?: string | readonly string[] | undefined;
  /** RSA or EC private key; replaces the generated key, whose tokens are then rejected */
  serviceAccountSigningKeyFile?: string | undefined;
  /** more keys that verify tokens: PEM public keys, private keys or certificates, or a JWKS */
  serviceAccountKeyFile?: string | readonly string[] | undefined;
  /** jwks_uri in the discovery document; by default this server's */
  serviceAccountJwksUri?: string | undefined;
  /** longer token requests are shortened to this; 0: no limit (0) */
  serviceAccountMaxTokenExpiration?: string | undefined;
  /** tokens that admission mounts into pods last for a year (true) */
  serviceAccountExtendTokenExpiration?: boolean | undefined;
  /** a legacy token needs its Secret and service account (true) */
  serviceAccountLookup?: boolean | undefined;
  /** authorizers, in order: ABAC, AlwaysAllow, AlwaysDeny, Node, RBAC, Webhook (Node,RBAC) */
  authorizationMode?: string | readonly string[] | undefined;
  /** ABAC policy, one JSON object per line */
  authorizationPolicyFile?: string | undefined;
  /** kubeconfig of the SubjectAccessReview webhook */
  authorizationWebhookConfigFile?: string | undefined;
  /** version of the SubjectAccessReview (v1beta1) */
  authorizationWebhookVersion?: string | undefined;
  /** how long an approval is cached (5m0s) */
  authorizationWebhookCacheAuthorizedTtl?: string | undefined;
  /** how long a denial is cached (30s) */
  authorizationWebhookCacheUnauthorizedTtl?: string | undefined;
  /** AuthorizationConfiguration, in place of the mode and webhook flags */
  authorizationConfig?: string | undefined;
  /** plugins to run in addition to the default ones */
  enableAdmissionPlugins?: string | readonly string[] | undefined;
  /** plugins not to run */
  disableAdmissionPlugins?: string | readonly string[] | undefined;
  /** deprecated: the only plugins to run */
  admissionControl?: string | readonly string[] | undefined;
  /** AdmissionConfiguration with the settings of plugins */
  admissionControlConfigFile?: string | undefined;
  /** allow privileged and host process containers (true) */
  allowPrivileged?: boolean | undefined;
  /** how long a pod without its own toleration tolerates the not-ready taint (300) */
  defaultNotReadyTolerationSeconds?: number | undefined;
  /** how long a pod without its own toleration tolerates the unreachable taint (300) */
  defaultUnreachableTolerationSeconds?: number | undefined;
  /** audit.k8s.io/v1 Policy; without one nothing is audited */
  auditPolicyFile?: string | undefined;
  /** log file (start only), or - for standard output or Workers Logs; by default audit.log in the data folder, or no log if there is a webhook */
  auditLogPath?: string | undefined;
  /** kubeconfig of the webhook that receives events */
  auditWebhookConfigFile?: string | undefined;
  /** pause before the first retry (1s) */
  auditWebhookInitialBackoff?: string | undefined;
  /** same as --audit-webhook-initial-backoff */
  auditWebhookBatchInitialBackoff?: string | undefined;
  /** blocking: a request waits for its events; blocking-strict: it also fails if RequestReceived is not delivered (batch) */
  auditWebhookMode?: string | undefined;
  /** version of the events */
  auditWebhookVersion?: string | undefined;
  /** most events that wait to be sent (10000) */
  auditWebhookBatchBufferSize?: number | undefined;
  /** most events in a batch (400) */
  auditWebhookBatchMaxSize?: number | undefined;
  /** how long a batch collects events (2s) */
  auditWebhookBatchMaxWait?: string | undefined;
  /** apply the next two limits (false) */
  auditWebhookTruncateEnabled?: boolean | undefined;
  /** bytes above which an event loses its bodies, or is dropped if that is not enough (102400) */
  auditWebhookTruncateMaxEventSize?: number | undefined;
  /** bytes above which a batch is split (10485760) */
  auditWebhookTruncateMaxBatchSize?: number | undefined;
  /** format of a line (json) */
  auditLogFormat?: string | undefined;
  /** blocking: a request waits for its events; blocking-strict: it also fails if RequestReceived is not delivered (batch) */
  auditLogMode?: string | undefined;
  /** version of the events */
  auditLogVersion?: string | undefined;
  /** most events that wait to be sent (10000) */
  auditLogBatchBufferSize?: number | undefined;
  /** most events in a batch (10000) */
  auditLogBatchMaxSize?: number | undefined;
  /** how long a batch collects events (50ms) */
  auditLogBatchMaxWait?: string | undefined;
  /** apply the next two limits (false) */
  auditLogTruncateEnabled?: boolean | undefined;
  /** bytes above which an event loses its bodies, or is dropped if that is not enough (102400) */
  auditLogTruncateMaxEventSize?: number | undefined;
  /** upper bound for the event size (10485760) */
  auditLogTruncateMaxBatchSize?: number | undefined;
  /** MiB at which FILE is rotated to FILE.1; 0 is never (100) */
  auditLogMaxsize?: number | undefined;
  /** rotated logs to keep; 0 is all (10) */
  auditLogMaxbackup?: number | undefined;
  /** days to keep a rotated log; 0 is no limit (0) */
  auditLogMaxage?: number | undefined;
  /** gzip rotated logs (false) */
  auditLogCompress?: boolean | undefined;
  /** the Kubernetes release: 1.36 for a new cluster; an existing one keeps its own, or is upgraded or rolled back to this */
  kubernetesVersion?: string | undefined;
  /** selects the release, as --kubernetes-version does */
  emulatedVersion?: string | readonly string[] | undefined;
  /** only the version below the release is accepted */
  minCompatibilityVersion?: string | readonly string[] | undefined;
  /** APIs to serve or not: GROUP/VERSION, GROUP/VERSION/RESOURCE, api/all, api/ga, api/beta or api/alpha; see docs/features.md */
  runtimeConfig?: string | readonly string[] | undefined;
  /** features to switch; see docs/features.md */
  featureGates?: string | readonly string[] | undefined;
  /** addresses of Services: an IPv4 range, an IPv6 range, or one of each with the primary family first (10.0.0.0/24) */
  serviceClusterIpRange?: string | undefined;
  /** node ports of Services: FIRST-LAST, FIRST+OFFSET or one port (30000-32767) */
  serviceNodePortRange?: string | undefined;
  /** node port of the kubernetes Service; 0 gives it type ClusterIP (0) */
  kubernetesServiceNodePort?: number | undefined;
  /** endpoint of the kubernetes Service, of the primary IP family (127.0.0.1) */
  advertiseAddress?: string | undefined;
  /** none leaves the endpoints of the kubernetes Service to you; the others publish --advertise-address (lease) */
  endpointReconcilerType?: string | undefined;
  /** loops to run: namespace, serviceaccount, root-ca-cert-publisher, garbage-collector, clusterrole-aggregation, resourcequota, validatingadmissionpolicy-status, csr, tokencleaner, bootstrapsigner, serviceaccount-token, legacy-service-account-token-cleaner, pvc-protection, pv-protection, volumeattributesclass-protection, persistentvolume-phase, ephemeral-volume, resource-claim, service-cidr, podgc, ttl, clustertrustbundle-publisher, podcertificaterequest-cleaner, storage-version-migrator (all) */
  controlLoops?: string | undefined;
  /** let a deletion add the orphan or foregroundDeletion finalizer; if false, turn the garbage-collector loop off too (true) */
  enableGarbageCollector?: boolean | undefined;
  /** how long events are kept; 0 is forever (1h) */
  eventTtl?: string | undefined;
  /** how long history is kept for watches and pages; 0 is the default (5m) */
  etcdCompactionInterval?: string | undefined;
  /** size of a replica from which writes that grow it are refused (8Gi) */
  quotaBackendBytes?: string | undefined;
  /** nodes that run real containers, with Docker or Podman; implies --workload-controllers; a data folder keeps them, and 0 removes them and their volumes */
  nodes?: number | undefined;
  /** a prebuilt node image; by default one is built on first use */
  nodeImage?: string | undefined;
  /** the container engine; by default the first that works */
  nodeEngine?: string | undefined;
  /** mount a folder or file of this machine into each node, for hostPath volumes; repeatable */
  nodeMount?: string | readonly string[] | undefined;
  /** pull a registry's images from this mirror, or use a registry with plain HTTP or on this machine's loopback; repeatable */
  nodeRegistry?: string | readonly string[] | undefined;
  /** further CA certificates to trust for pulls and for the node image's downloads; repeatable */
  nodeCa?: string | readonly string[] | undefined;
  /** after a warning about the nodes' volumes: adopt those of a folder that has moved, or start with empty ones in place of those that are missing */
  nodeVolumes?: string | undefined;
  /** run the workload controllers and the scheduler (false) */
  workloadControllers?: boolean | undefined;
  /** nodes whose pods become Ready without running; implies --workload-controllers (0) */
  simulatedNodes?: number | undefined;
  /** skip, with a warning, admission webhooks that only simulated pods serve (false) */
  skipSimulatedWebhooks?: boolean | undefined;
  /** keep the delays and thresholds of simulated probes, and block pods, instead of warning, for a missing Secret, ConfigMap or key, an unsafe sysctl, or a claim that no provisioner serves (false) */
  strictSimulation?: boolean | undefined;
  /** serve metrics.k8s.io for simulated nodes and pods, for kubectl top and autoscalers (false) */
  simulatedMetrics?: boolean | undefined;
  /** call no webhook, aggregated API, OIDC issuer, node or pod; only the audit webhook (false) */
  offline?: boolean | undefined;
  /** serve Ingresses of class gunwale: private needs a link, public is open to everyone (off) */
  ingress?: string | undefined;
  /** create the missing CRDs of Gateway API v1.6.1: GatewayClass, Gateway, HTTPRoute and ReferenceGrant; serving routes also takes --ingress (false) */
  gatewayApi?: boolean | undefined;
  /** with --workload-controllers: how long a node may be silent before it becomes Unknown (50s) */
  nodeMonitorGracePeriod?: string | undefined;
  /** with --workload-controllers: how many finished pods are kept; 0 or less keeps all (12500) */
  terminatedPodGcThreshold?: number | undefined;
  /** with --workload-controllers: give each node a pod CIDR (true) */
  allocateNodeCidrs?: boolean | undefined;
  /** ranges of pod CIDRs; by default 10.244.0.0/16, fd00:10:244::/56 or both, like the IP families of Services */
  clusterCidr?: string | undefined;
  /** prefix length of a node's pod CIDR in a single-stack cluster */
  nodeCidrMaskSize?: number | undefined;
  /** prefix length of a node's IPv4 pod CIDR (24) */
  nodeCidrMaskSizeIpv4?: number | undefined;
  /** prefix length of a node's IPv6 pod CIDR (64) */
  nodeCidrMaskSizeIpv6?: number | undefined;
  /** metrics to leave out of /metrics */
  disabledMetrics?: string | readonly string[] | undefined;
}
