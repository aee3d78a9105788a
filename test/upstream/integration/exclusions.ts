/** What is not run, and why. */

export interface ExclusionGroup {
  /** Where the manual states the difference. Without it, the control fails too. */
  manual?: { page: string; says: string };
  /** Excludes only the cases that are skipped with this message. */
  skip?: RegExp;
  /** `PACKAGE TEST[/CASE…] [RELEASE]`, where CASE is a pattern of `go test`. */
  tests: readonly string[];
}

const OLDER_RELEASE = {
  page: 'docs/features.md',
  says: 'The cluster is then that release, not a newer one that emulates it',
};

/** The tests need the gate at the value that Gunwale refuses. */
const refusedGate = (gate: string, tests: readonly string[]): ExclusionGroup => ({
  manual: { page: 'docs/features.md', says: ` ${gate}` },
  tests,
});

/** These cannot judge a server in another process. `main.ts --excluded --reference` verifies that. */
const CONTROL_FAILS: readonly ExclusionGroup[] = [
  {
    // They read or write etcd, or start their own.
    tests: [
      'apiextensions TestCustomResourceDefaultingOfMetaFields',
      'apiextensions TestEtcdStorage',
      'apiextensions TestInvalidObjectMetaInStorage',
      'apiextensions TestNonStructuralSchemaConditionForCRDV1Beta1MigratedData',
      'apiextensions TestNonStructuralSchemaConditionUpdate',
      'apiextensions TestPruningFromStorage',
      'apiextensions/conversion TestWebhookConversion_WhitespaceCABundleEtcdBypass',
      'apimachinery TestReflectorWatchListFallback',
      'apiserver TestCustomResourceValidators/non-structural',
      'apiserver TestDefaultStorageEncoding',
      'apiserver TestHealthHandler',
      'apiserver TestListOptions',
      'apiserver TestWatchCacheUpdatedByEtcd',
      'apiserver/apply TestApplyCRDNoSchema',
      'apiserver/apply TestApplyCRDUnhandledSchema',
      'apiserver/apply TestUpdateStatusWithOldVersion',
      'controlplane TestCRDOpenAPI',
      'disruption TestEmptySelector/v1beta1',
      'disruption TestSelectorsForPodsWithoutLabels/v1beta1',
      'namespace TestUpdateResourceInDeletedNamespace 1.37',
      'pvc Test_UpgradePVC',
      'service Test_UpgradeService',
      'servicecidr TestMigrateService',
      'servicecidr TestServiceIPRepairRaceCondition',
    ],
  },
  {
    skip: /the test uses etcd/,
    tests: [
      'apiextensions/conversion TestWebhookConverterWithWatchCache',
      'apiextensions/conversion TestWebhookConverterWithoutWatchCache',
    ],
  },
  {
    // They connect peer servers through options that have no flag.
    tests: [
      'apiserver/discovery TestPeerAggregatedDiscovery',
      'apiserver/discovery TestPeerAggregatedDiscoveryWithCRD',
    ],
  },
  {
    // They put code into the server, call it as a function, or set its variables.
    tests: [
      'apiserver/admissionwebhook TestWebhookConnectionPoolIPReuse 1.37',
      'apiserver/admissionwebhook TestWebhookLoadBalance',
      'apiserver/admissionwebhook TestWebhookLoadBalanceAcrossEndpoints 1.37',
      'apiserver/openapi TestEnablingOpenAPIEnumTypes',
      'auth TestConstrainedImpersonation',
      'auth TestGetsSelfAttributes',
      'auth TestMultiWebhookAuthzConfig',
      'auth TestRBACContextContamination',
      'controlplane TestLeaseGarbageCollection',
    ],
  },
  {
    // They expect the error of an authorizer in the test, which a webhook cannot pass on.
    tests: ['auth TestLocalSubjectAccessReview', 'auth TestSelfSubjectAccessReview', 'auth TestSubjectAccessReview'],
  },
  {
    // While the server runs, they switch to an older release, or to a gate that Gunwale refuses.
    tests: ['auth TestServiceAccountTokenCreate/feature_gate_(is_)?disabled', 'job TestManagedBy/feature_disabled'],
  },
  {
    // It expects the server's build information to equal its own.
    tests: ['client TestClient'],
  },
  {
    // They start no kube-apiserver.
    tests: [
      'apiserver/apidefinitions TestContainsAll 1.37',
      'apiserver/apply TestAllKnownVersionsAreInMappings',
      'controlplane TestGenericControlplaneStartUp',
    ],
  },
  {
    // Upstream skips them.
    tests: [
      'apiserver/apply TestApplyStatus/certificates/Resource=certificatesigningrequests',
      'apiserver/httpproxy TestEgressToWebhookWithProxy',
      'apiserver/openapi TestOpenAPIV3ProtoRoundtrip',
      'client TestMultiWatch',
      'controlplane TestUpdateNodeObjects',
      'servicecidr TestServiceAllocPerformance',
      'servicecidr TestSkewedAllocatorsRollback',
    ],
  },
  {
    // They shorten a controller's delay through a variable.
    tests: [
      'disruption TestStalePodDisruption/^stale-condition',
      'job TestJobPodFailurePolicy/Ignore_rule_on_pod_conditions',
    ],
  },
  {
    // They shorten a timeout in the configuration of the scheduler in the test.
    tests: [
      'dra/default TestDRA/default/FilterTimeout/enabled',
      'dra/all TestDRA/all/FilterTimeout/enabled',
      'dra/all TestDRA/all/DeviceBindingConditions/Timeout',
    ],
  },
  {
    // It needs the node lifecycle controller without taint eviction.
    tests: ['node TestEvictionForNoExecuteTaintAddedByUser/not_started'],
  },
  {
    // They expect metrics with a host name that they set in the server's memory.
    tests: [
      'apiserver/oidc TestJWKSMetricsCleanupOnIssuerRemoval',
      'apiserver/oidc TestMultipleJWTAuthenticators',
      'apiserver/oidc TestStructuredAuthenticationConfigReload',
    ],
  },
  {
    // Upstream skips the resources that have no sample or no status.
    skip: /no test data for|No conflicting spec data|(fields_wiping|generation|reset_fields|status)_tests\.go:\d+: ?$/m,
    tests: [
      'apiserver/apidefinitions TestAllowCreateOnUpdate 1.37',
      'apiserver/apidefinitions TestAllowUnconditionalUpdate 1.37',
      'apiserver/apidefinitions TestCheckGracefulDelete 1.37',
      'apiserver/apidefinitions TestDefaultGarbageCollectionPolicy 1.37',
      'apiserver/apidefinitions TestFieldsWipingConsistency 1.37',
      'apiserver/apidefinitions TestGenerateName 1.37',
      'apiserver/apidefinitions TestGenerationManagement 1.37',
      'apiserver/apidefinitions TestReturnDeletedObject 1.37',
      'apiserver/apply TestApplyResetFields 1.37',
      'apiserver/apply TestApplyStatus 1.37',
    ],
  },
];

const DOCUMENTED: readonly ExclusionGroup[] = [
  {
    manual: OLDER_RELEASE,
    tests: [
      'apiextensions/external TestFieldSelectorDisablement',
      'apiextensions/external TestFieldSelectorDropFields',
      'apiextensions/external TestRatchetingDropFields',
      'apiserver TestAllowedEmulationVersions',
      'apiserver TestDisableEmulationVersion',
      'apiserver TestEmulatedStorageVersion',
      'apiserver TestEnableEmulationVersion',
      'apiserver TestEnableEmulationVersionForwardCompatible',
      'apiserver TestEnableRuntimeConfigEmulationVersionForwardCompatible',
      'apiserver TestMinCompatibilityStorageVersion',
      'apiserver/cel TestPolicyAdmissionV1beta1',
      'job TestBackoffLimitPerIndex_Reenabling 1.36',
      'job TestDelayTerminalPhaseCondition/disabled|Policy_enabled|ManagedBy',
      'job TestJobPodReplacementPolicy/flag_(off|false) 1.36',
      'job TestJobPodReplacementPolicyFeatureToggling 1.36',
      'job TestManagedBy_Reenabling',
      'job TestSuccessPolicy_ReEnabling 1.36',
      'pods TestPodTopologyLabels_FeatureDisabled',
      'pods TestRelaxedDNSSearchValidation 1.36',
      'scheduler/filters TestPodAffinityMatchLabelKeyEnablement',
      'service Test_ServiceValidation_FeatureGateEnableDisable',
      'servicecidr TestEnableDisableServiceCIDR',
      'servicecidr TestSkewAllocatorsRollout',
    ],
  },
  {
    manual: OLDER_RELEASE,
    skip: /for --emulated-version/,
    tests: [
      'auth TestGetsSelfAttributesError',
      'dra/api TestDRA',
      'dualstack TestCreateServiceDualStackIPv4IPv6',
      'dualstack TestCreateServiceDualStackIPv6IPv4',
      'dualstack TestCreateServiceSingleStackIPv4',
      'dualstack TestCreateServiceSingleStackIPv6',
      'node TestEvictionForNoExecuteTaintAddedByUser',
      'node TestTaintBasedEvictions',
      'podgc TestTerminatingOnOutOfServiceNode 1.36',
      'scheduler/filters TestPodTopologySpreadFilter',
      'scheduler/plugins TestPreEnqueuePluginEventsToRegister 1.36',
      'servicecidr TestServiceAllocation',
      'volume TestPersistentVolumeClaimVolumeAttirbutesClassName',
    ],
  },
  refusedGate('CBORServingAndStorage', [
    'apiextensions TestCBORServingEnablement/enabled',
    'apiextensions TestCBORStorageEnablement',
    'apiserver TestCBORNonResourceEndpoints 1.37',
    'apiserver TestNondeterministicResponseEncoding',
    'apiserver/admissionwebhook TestWebhookAdmissionWithCBOR',
    'apiserver/apply TestApplyStatusWithCBOR',
    'apiserver/apply TestPatchVeryLargeObjectCBORApply',
    'client TestCBORWithTypedClient',
    'client TestClientCBOREnablement/served=true',
    'client TestDynamicClientCBOREnablement/serving=true',
    'client TestDynamicClientWatchWithCBOR',
    'controlplane TestFlagz/cbor',
    'controlplane TestStatusz/cbor',
    'controlplane/audit TestAuditCBORPatch 1.37',
  ]),
  refusedGate('GenericWorkload', [
    'job TestJobAdmissionParallelismUpdate 1.36',
    'job TestJobDelegatedPodGroup 1.37',
    'job TestJobGangScheduling',
    'job TestJobGangSchedulingElasticScaling 1.37',
    'job TestJobGangSchedulingSuspendResume 1.37',
    'scheduler/preemption TestPodGroupPreemption 1.36',
  ]),
  {
    ...refusedGate('GenericWorkload', [
      'scheduler/preemption TestInterPodAffinityPreemption 1.37',
      'scheduler/preemption TestPreemption 1.37',
      'scheduler/queueing TestCoreResourceEnqueue 1.37',
    ]),
    skip: /not supported: .*GenericWorkload=true/,
  },
  refusedGate('APIServerWebhookAuthenticationToken', ['auth TestServiceAccountTokenAttestations 1.37']),
  refusedGate('InPlacePodVerticalScalingSchedulerPreemption', [
    'scheduler/preemption TestDeferredResizePodPreemption 1.37',
    'scheduler/preemption TestDeferredResizeQueueingHints 1.37',
    'scheduler/preemption TestDeferredResizeNodePreemptionPolicy 1.37',
    'scheduler/preemption TestDeferredResizeQueueingHandlers 1.37',
  ]),
  refusedGate('StatefulSetRecreateStrategy', ['statefulset TestRecreateStatefulSetUpdate 1.37']),
  refusedGate('InPlacePodVerticalScalingMemoryBackedVolumes', [
    'pods TestNodeDeclaredFeatureAdmission/memory_backed 1.37',
  ]),
  refusedGate('ManifestBasedAdmissionControlConfig', [
    'apiserver/admissionwebhook TestStaticWebhookBlocksAPICreation',
    'apiserver/admissionwebhook TestStaticWebhookComprehensive',
    'apiserver/cel TestStaticPolicyBlocksAPICreation',
    'apiserver/cel TestStaticPolicyComprehensive',
  ]),
  refusedGate('NodeDeclaredFeatures', ['scheduler/filters TestNodeDeclaredFeaturesFilter/Feature_gate_disabled']),
  refusedGate('PodCertificateRequest', [
    'kubelet TestPodCertificateManager 1.36',
    'podcertificaterequests TestCleanerController 1.36',
    'podcertificaterequests TestNodeAuthorization 1.36',
    'podcertificaterequests TestNodeAuthorizerNamespaceNameConfusion 1.36',
    'podcertificaterequests TestNodeRestriction 1.36',
  ]),
  refusedGate('ShardedListAndWatch', [
    'apiserver TestShardedList',
    'apiserver TestShardedListAllResources',
    'apiserver TestShardedListByNamespace',
    'apiserver TestShardedListComplete',
    'apiserver TestShardedWatch',
  ]),
  refusedGate('DRAExtendedResource', ['dra/ga TestDRA/^GA$/ExtendedResource 1.36']),
  refusedGate('DRAResourceClaimDeviceStatus', ['dra/ga TestDRA/^GA$/ResourceClaimDeviceStatus 1.36']),
  refusedGate('DRAResourcePoolStatus', ['dra TestResourcePoolStatusRequest']),
  refusedGate('DRANodeAllocatableResources', ['dra/all TestDRA/all/NodeAllocatable']),
  refusedGate('DRAWorkloadResourceClaims', ['dra/all TestDRA/all/PodGroup|WorkloadResourceClaims']),
  refusedGate('DRADerivedAttributes', ['dra/all TestDRA/all/DerivedAttributes 1.37']),
  refusedGate('DRADeviceCompatibilityGroups', [
    'dra/all TestDRA/all/CompatibilityGroups 1.37',
    'dra/api TestDRA/compatibility-groups 1.37',
  ]),
  refusedGate('DRAListTypeAttributes', [
    'dra/all TestDRA/all/MaxResourceSlice/list-values 1.36',
    'dra/all TestDRA/all/MaxResourceSlice/advanced 1.37',
  ]),
  refusedGate('DRAOptionalNodeOperations', ['dra/all TestDRA/all/OptionalNodeOperations 1.37']),
  refusedGate('StrictIPCIDRValidation', ['apiserver TestCanaryCVE_2021_29923']),
  {
    manual: { page: 'docs/compatibility.md', says: '**An external signer** of service account tokens' },
    tests: ['serviceaccount TestDelayedStartForSigner', 'serviceaccount TestExternalJWTSigningAndAuth'],
  },
  {
    manual: { page: 'docs/compatibility.md', says: 'A CRD cannot take the name of the APIService or CRD resource.' },
    tests: ['controlplane TestOpenAPIApiextensionsOverlapProtection'],
  },
  {
    manual: { page: 'docs/compatibility.md', says: 'where kube-apiserver resets the stream' },
    tests: ['apiserver TestRequestObjectConvertibleToUnstructured'],
  },
  {
    manual: { page: 'docs/flags.md', says: 'label sets are capped already' },
    tests: ['metrics TestAPIServerMetricsLabelsWithAllowList'],
  },
  {
    manual: { page: 'docs/operations.md', says: 'There are no `go_*`, `etcd_*` or watch cache series' },
    tests: ['metrics TestAPIServerMetrics', 'metrics TestWatchCacheConsistencyCheckMetrics'],
  },
  {
    manual: {
      page: 'docs/compatibility.md',
      says: 'A CA that leaves the settings leaves `extension-apiserver-authentication` at once',
    },
    tests: ['apiserver/certreload TestClientCARecreate', 'apiserver/certreload TestClientCAUpdate'],
  },
  {
    manual: { page: 'docs/flags.md', says: 'all isolates share one address' },
    tests: [
      'controlplane TestMultiAPIServerNodePortAllocation',
      'controlplane TestReconcilerAPIServerLeaseCombined',
      'controlplane TestReconcilerAPIServerLeaseMultiCombined',
      'controlplane TestReconcilerAPIServerLeaseMultiMoreAPIServers',
    ],
  },
  {
    manual: { page: 'docs/compatibility.md', says: 'identity Lease is named after the cluster' },
    tests: ['controlplane TestCreateLeaseOnStart'],
  },
  {
    manual: { page: 'docs/flags.md', says: 'outbound calls cannot use a Konnectivity proxy' },
    tests: ['apiserver/oidc TestStructuredAuthenticationConfigCEL/egress_proxy_is_ok'],
  },
];

export const EXCLUSIONS: readonly ExclusionGroup[] = [...CONTROL_FAILS, ...DOCUMENTED];
