/** Changes to the text of upstream's tests. None may remove what a test asserts about the server, or add a line. */
import { RELEASE } from '../../../reference/release.ts';

export interface Edit {
  folder: string;
  pattern: RegExp;
  /** `shim` is the package shims/remote. */
  replacement: string;
}

const edit = (folders: readonly string[], pattern: RegExp, replacement: string): Edit[] =>
  folders.map((folder) => ({ folder, pattern, replacement }));

export const EDITS: readonly Edit[] = [
  // Where a test starts a controller or the scheduler, the runner decides whether the server's own takes its place.
  ...edit(
    [
      ...['cronjob', 'daemonset', 'deployment', 'disruption', 'endpoints', 'endpointslice', 'garbagecollector', 'job'],
      ...['namespace', 'node', 'podcertificaterequests', 'podgc', 'quota', 'replicaset', 'replicationcontroller'],
      ...['scheduler/taint', 'serviceaccount', 'statefulset', 'ttlcontroller', 'util', 'volume', 'volumescheduling'],
    ],
    /\bgo ((?![\w.]*[sS]ched)[\w.]+\.(?:Run|Sync)\(([\w.]*[cC]tx)[,)].*)$/gm,
    'shim.Controller($2, "kube-controller-manager", func() { $1 })',
  ),
  ...edit(
    ['servicecidr'],
    /\bgo (servicecidrs\.NewController\([\s\S]{0,400}?\)\.Run\((\w+), 5\))/g,
    'shim.Controller($2, "kube-controller-manager", func() { $1 })',
  ),
  ...edit(
    [
      ...['daemonset', 'scheduler', 'scheduler/preemption', 'scheduler/preemption/misc', 'scheduler/scoring'],
      ...['scheduler/preemption/nominatednodename', 'scheduler/taint', 'util', 'volumescheduling'],
    ],
    /\bgo ((?:sched|testCtx\.Scheduler)\.Run\(([\w.]+)\))$/gm,
    'shim.Controller($2, "kube-scheduler", func() { $1 })',
  ),
  ...edit(
    ['dra'],
    /^(\t+)(controller\.Run\((claimControllerCtx), .*\))$/gm,
    '$1shim.Controller($3, "kube-controller-manager", func() { $2 })',
  ),
  ...edit(
    ['dra'],
    /if err := (controller\.Run\(tCtx, .*\)); err != nil \{$/gm,
    'if shim.HasBuiltIn() { shim.Controller(tCtx, "kube-controller-manager", nil) } else $&',
  ),

  // The configuration "all" runs without the gates that Gunwale refuses. The scheduler in the test would wait for their APIs.
  ...edit(
    ['dra'],
    /^(\t+features\.(?:DRA(?:DerivedAttributes|DeviceCompatibilityGroups|FractionalCapacityRange|ListTypeAttributes|NodeAllocatableResources|OptionalNodeOperations|PartitionableDevicesType|ResourcePoolStatus|WorkloadResourceClaims)|GangScheduling|GenericWorkload): +)true,(?=[\s\S]{0,1500}These tests must run in parallel)/gm,
    '$1false,',
  ),

  // Without those gates, the slices lose the same fields as in the configuration "default".
  ...edit(
    RELEASE === '1.36' ? [] : ['dra'],
    /testPublishResourceSlices\(tCtx, (?:(true)\)|(false)(?:, features\.DRAOptionalNodeOperations)?\))/g,
    'testPublishResourceSlices(tCtx, $1$2, features.DRADeviceCompatibilityGroups, features.DRAOptionalNodeOperations)',
  ),
  // docs/compatibility.md says that embedded JSON loses its white space.
  ...edit(['dra'], /`\{"kind": "(\w+)", "apiVersion": "([\w./]+)"\}`/g, '`{"kind":"$1","apiVersion":"$2"}`'),

  // A refused gate would skip the whole test, so each server that needs it is started in a case of its own.
  ...edit(
    RELEASE === '1.36' ? [] : ['scheduler/preemption'],
    /(GenericWorkload: +(fgKey\.genericWorkloadEnabled|genericWorkloadEnabled),\n(?:.*\n){2,3}\t+\}\)\n\t+)(?=sharedAPICtx :=)/g,
    '$1if $2 { t.Run("GenericWorkload", func(t *testing.T) { testutils.InitTestAPIServer(t, "preemption", nil); ' +
      't.Error("the gate is supported, so remove this edit") }); continue }; ',
  ),

  // A controller that was never started has no graph and no metrics.
  ...edit(['garbagecollector'], /if (![\w.]+\.GraphHasUID)/g, 'if !shim.HasBuiltIn() && $1'),
  ...edit(['garbagecollector'], /return (!gc\.GraphHasUID)/g, 'time.Sleep(3 * time.Second); return $1'),
  ...edit(['garbagecollector'], /return (gc\.IsSynced)/g, 'return shim.HasBuiltIn() || $1'),
  ...edit(['job'], /^func validateCounterMetric\(.*\{$/m, '$& if shim.HasBuiltIn() { return }'),
  // The clean-up deletes the pods of a running Job, and would wait forever for a replacement with the test's finalizer.
  ...edit(
    ['job'],
    /(^func cleanUp\(.*\n.*removePodsFinalizers.*\n.*\n\t\})$/m,
    '$1; if _, err := clientSet.BatchV1().Jobs(jobObj.Namespace).Patch(ctx, jobObj.Name, "application/merge-patch+json", ' +
      '[]byte(`{"spec":{"suspend":true}}`), metav1.PatchOptions{}); err != nil { return err }',
  ),

  // The test ends a pod's backoff as soon as its deletion returns, and no server promises that the event is there by then.
  ...edit(
    ['scheduler/eventhandler'],
    /DeletePod\(testCtx\.ClientSet, podMidNominated\.Name.*\n.*\n\t+\}$/gm,
    '$&; deletedAt := time.Now(); for len(testCtx.Scheduler.SchedulingQueue.NominatedPodsForNode("node-0")) > 0 { ' +
      'if time.Since(deletedAt) > time.Second { t.Fatal("the deletion did not reach the scheduler") }; ' +
      'time.Sleep(time.Millisecond) }; t.Logf("the deletion reached the scheduler after %v", time.Since(deletedAt))',
  ),

  // These emulate an older release only to unlock a gate, which a case that leaves it on does not need.
  ...edit(
    ['pods', 'node'],
    /(featuregatetesting\.SetFeatureGateEmulationVersionDuringTest\(.*)(\n.*SetFeatureGateDuringTest\(.*, (\w+\.enable\w+|true)\))$/gm,
    'if !$3 { $1 }$2',
  ),
  ...edit(
    ['servicecidr'],
    /"--emulated-version=1\.33"(?=,\n.*tc\.disableDualWriteGate)/g,
    'map[bool]string{false: $&, true: "--anonymous-auth=true"}[tc.disableDualWriteGate]',
  ),
  // Here also cases that do not use the gate's feature leave it off.
  ...edit(
    RELEASE === '1.36' ? ['scheduler/filters', 'scheduler/scoring'] : ['scheduler/scoring'],
    /if !\w+\.enableMatchLabelKeysInAffinity \{/g,
    'if false {',
  ),
  ...edit(
    ['scheduler/filters', 'scheduler/scoring'],
    /if (!tt\.enableNodeInclusionPolicy) \{/g,
    'if $1 && tt.name[:12] == "feature gate" {',
  ),

  // Gates that are set in the test reach the server one by one, so that those which it refuses can be dropped.
  ...edit(
    RELEASE === '1.36' ? [] : ['apiserver/apidefinitions'],
    /(server, err := apiservertesting\.StartTestServer\([\s\S]{0,300}?)"--feature-gates=AllAlpha=true,AllBeta=true",/,
    'shim.EnableAllGates(t); $1',
  ),
  // With every gate on, client-go would send CBOR.
  ...edit(
    ['apiserver'],
    /^func TestGetScaleSubresourceAsTableForAllBuiltins\([\s\S]{0,900}?"AllBeta": +true,/m,
    '$& "ClientsPreferCBOR": false,',
  ),
  // The test reads its own controller's metrics from the server, with which it expects to share a process.
  ...edit(
    ['clustertrustbundles'],
    /(body, err :=) rc\.Get\(\)\.AbsPath\("\/metrics"\)\.DoRaw\(ctx\)/,
    '_ = rc; $1 shim.OwnMetrics()',
  ),
  // These switch a gate while the server runs.
  ...edit(
    RELEASE === '1.36' ? [] : ['pods'],
    /DuringTest\(.*, test\.featureOverrides\)\n\t+\}$/gm,
    '$&; shim.SwitchGates()',
  ),
  ...edit(
    ['deployment', 'replicaset'],
    /featuregatetesting\.SetFeatureGateDuringTest\(.*\.DeploymentReplicaSetTerminatingReplicas, \w+\)$/gm,
    '$&; shim.SwitchGates()',
  ),
  ...edit(
    ['scheduler/preemption/misc', 'scheduler/taint'],
    /\.(?:ClearingNominatedNodeNameAfterBinding|TaintTolerationComparisonOperators): \w+,\n\t+\}\)$/gm,
    '$&; shim.SwitchGates()',
  ),

  // The test carries a resource version between two servers on one etcd. One server takes both parts.
  ...edit(
    ['apiserver'],
    /^func TestTransform\([\s\S]{0,400}?kubeConfig, tearDownFn := setup\(t\)/m,
    '$&; config = kubeConfig',
  ),
  // The server's RBAC authorizer replaces one that the test builds on etcd.
  ...edit(['auth'], /= newRBACAuthorizer\(/g, '= framework.ServerRBAC('),
  // The v1beta1 configurations that the test puts into etcd are created as v1.
  ...edit(
    ['apiserver/admissionwebhook'],
    /etcdClient\.Put\(ctx, key, string\(val\)\)/g,
    'client.AdmissionregistrationV1().RESTClient().Post().Resource(path.Base(path.Dir(key))).' +
      'SetHeader("Content-Type", "application/json").' +
      'Body([]byte(strings.NewReplacer("k8s.io/v1beta1", "k8s.io/v1", `"Unknown"`, `"None"`).Replace(string(val)))).' +
      'DoRaw(ctx)',
  ),
  // Conversion cases that only wait for a storage version run without etcd. Those that read it are skipped.
  ...edit(
    ['apiextensions/storage'],
    /^func GetEtcdClients\(.*\{$/m,
    '$& return clientv3.NewCtxClient(context.Background()), nil, nil',
  ),
  ...edit(
    ['apiextensions/storage'],
    /^func \(.*\) WaitForStorageVersion\(.*\{$/m,
    '$& time.Sleep(300 * time.Millisecond); updateObjFn(); return nil',
  ),
  ...edit(
    ['apiextensions', 'apiextensions/conversion'],
    /^(?=.*etcdObjectReader\.[GS]etStored)/gm,
    't.Skip("the test uses etcd"); ',
  ),
];
