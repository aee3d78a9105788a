/** Tests that are run in another way than the rest of their package. */
import type { Settings } from './packages.ts';

/** Each test is `PACKAGE TEST [RELEASE]`. */
export const TEST_SETTINGS: readonly (Settings & { tests: readonly string[] })[] = [
  {
    dropsGates: true,
    tests: [
      'apiserver TestGetScaleSubresourceAsTableForAllBuiltins',
      'apiserver/apply TestApplyResetFields 1.37',
      'apiserver/apply TestApplyStatus 1.37',
      'auth TestPodSecurityGAOnly',
      'controlplane TestFlagz',
      'controlplane TestStatusz',
      'pods TestNodeDeclaredFeatureAdmission 1.37',
    ],
  },
  {
    alone: true,
    tests: [
      'apiextensions/external TestSelectableFields',
      'apiserver/admissionwebhook TestWebhookAdmissionWithoutWatchCache',
      'apiserver/admissionwebhook TestWebhookAdmissionWithWatchCache',
      'apiserver/cel TestPolicyAdmission',
      'apiserver/flowcontrol TestConcurrencyIsolation',
      'apiserver/flowcontrol TestPriorityLevelIsolation',
      'apiserver/openapi TestFetchingOpenAPIBeforeReady',
      // They mark only the pods ready that are scheduled when a poll first counts them all.
      'daemonset TestDaemonSetRollingUpdateWithTolerations',
      'daemonset TestDaemonSetWithNodeSelectorLaunchesPods',
      'daemonset TestInsufficientCapacityNode',
      'daemonset TestNotReadyNodeDaemonDoesLaunchPod',
      'daemonset TestOneNodeDaemonLaunchesPod',
      'daemonset TestSimpleDaemonSetLaunchesPods',
      'daemonset TestSimpleDaemonSetRestartsPodsOnTerminalPhase',
      'daemonset TestTaintedNode',
      'daemonset TestUnschedulableNodeDaemonDoesLaunchPod',
      'daemonset TestUpdateStatusDespitePodCreationFailure',
      // It tries to schedule a pod once, 200 ms after a request whose response the attempt needs.
      'scheduler/preemption TestAsyncPreemption',
      // Each keeps the shared server's one thread busy, and has two minutes.
      'volumescheduling TestVolumeBindingDynamicStressFast',
      'volumescheduling TestVolumeBindingDynamicStressSlow',
      'volumescheduling TestVolumeBindingStress',
      'volumescheduling TestVolumeBindingStressWithSchedulerResync',
    ],
  },
  {
    // They restart the server, use client certificates, or need the process's own host, limits or metrics.
    ownProcess: true,
    tests: [
      'apiserver TestHSTS',
      'apiserver/flowcontrol TestConcurrencyIsolation',
      'apiserver/flowcontrol TestConditionIsolation',
      'apiserver/flowcontrol TestConfigConsumerFight',
      'apiserver/flowcontrol TestPriorityLevelIsolation',
      'apiserver/podlogs TestPodLogsKubeletClientCertReload',
      'auth TestDiscoveryUpgradeBootstrapping',
      'client TestCertRotation',
      'client TestCertRotationContinuousRequests',
      'client TestExecPluginRotationViaInformer',
      'client TestExecPluginViaClient',
      'client TestExecPluginViaInformer',
      'clustertrustbundles TestClusterTrustBundlesPublisherController',
      'controlplane TestFlagz',
      'controlplane TestGracefulShutdown',
      'controlplane TestStatusz',
      'dualstack TestDowngradeServicePreferFromDualStack',
      'metrics TestAPIServerProcessMetrics',
      'servicecidr TestMigrateServiceCIDR',
      'servicecidr TestServiceCIDRMigrationScenarios',
    ],
  },
  {
    // They read, drive or configure upstream's controller or scheduler.
    builtIn: [],
    tests: [
      'job TestBackoffLimitPerIndex_JobPodsCreatedWithExponentialBackoff',
      'job TestJobPodsCreatedWithExponentialBackoff',
      'job TestJobRecreationClearsPodExpectations',
      'podgc TestPodGcForPodsWithDuplicatedFieldKeys',
      'podgc TestPodGcOrphanedPodsWithFinalizer',
      'scheduler TestMultipleSchedulers',
      'scheduler TestMultipleSchedulingProfiles',
      'scheduler TestReScheduling',
      'scheduler/filters TestNodeDeclaredFeaturesFilter',
      'scheduler/filters TestUnschedulablePodBecomesSchedulable',
      'scheduler/preemption TestAsyncPreemption',
      'scheduler/preemption TestInterPodAffinityPreemption 1.37',
      'scheduler/preemption TestPreemption',
      'scheduler/preemption TestPreemptionRespectsBindingPod',
      'scheduler/preemption TestPreemptionRespectsWaitingPod',
      'scheduler/preemption/misc TestDisablePreemption',
      'scheduler/preemption/nominatednodename TestNominatedNode',
      'scheduler/preemption/nominatednodename TestPreferNominatedNode',
    ],
  },
  {
    // They check the validation of an update, which they send once and which must arrive before a new Job's first
    // status. The built-in controller writes that status sooner than a client on loopback can respond.
    alone: true,
    builtIn: [],
    tests: [
      'job TestMutablePodResourcesForSuspendedJobsNotYetStarted',
      'job TestMutableSchedulingDirectivesForSuspendedJobsNotYetStarted',
    ],
  },
  {
    // They need an in-tree volume plugin of their own.
    builtIn: [],
    tests: [
      'volume TestPersistentVolumeDeleter',
      'volume TestPersistentVolumeProvisionMultiPVCs',
      'volume TestPersistentVolumeRecycler',
      'volume TestPodAddedByDswp',
      'volume TestPodDeletionWithDswp',
      'volume TestPodTerminationWithNodeOOSDetach',
      'volume TestPodUpdateWithADC',
      'volume TestPVCBoundWithADC',
      'volume TestRetroactiveStorageClassAssignment',
    ],
  },
  {
    // They need one controller without another, and the workload controllers run only together.
    builtIn: [],
    tests: [
      'daemonset TestNotReadyNodeDaemonDoesLaunchPod',
      'daemonset TestUnschedulableNodeDaemonDoesLaunchPod',
      'endpointslice TestEndpointSliceMirroringSelectorTransition',
    ],
  },
  {
    // They compute upstream's revision hash, and docs/controllers.md says that Gunwale's differs.
    builtIn: [],
    tests: ['daemonset TestDSCUpdatesPodLabelAfterDedupCurHistories', 'daemonset TestLaunchWithHashCollision'],
  },
];
