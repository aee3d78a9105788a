/** The packages that are built, and how their tests are run. */
import type { LoopName } from '../../../src/protocol/services/control-loops.ts';
import { RELEASE } from '../../reference/release.ts';

export interface Settings {
  /** A Gunwale process for each server, in place of a cluster of the shared one, which takes far less CPU time. */
  ownProcess?: boolean;
  /** What replaces the controllers that a test starts. Without it, upstream's run in the test and judge the API. */
  builtIn?: readonly ('workloads' | 'scheduler' | LoopName)[];
  /** For a test that switches many gates at once: the server starts without the gates and APIs that it refuses. */
  dropsGates?: boolean;
  /** It fails on a busy machine, since it measures speed or waits only briefly, so no other test runs beside it. */
  alone?: boolean;
  /** Replaces a lower `--timeout`, for a test function that holds a whole suite. */
  minTimeoutSeconds?: number;
}

const OWN_PROCESS: Settings = { ownProcess: true };
const WORKLOADS: Settings = { builtIn: ['workloads', 'scheduler'] };
const SCHEDULER: Settings = { builtIn: ['scheduler'] };

const each = (settings: Settings, names: string): [string, Settings][] =>
  names
    .trim()
    .split(/\s+/)
    .map((name) => [name, settings]);

/** Folders of Kubernetes' test/integration. `apiextensions` is that of apiextensions-apiserver. */
export const PACKAGES: ReadonlyMap<string, Settings> = new Map([
  ...each(
    {},
    `apiextensions apiextensions/conversion apiextensions/external apimachinery
    apiserver apiserver/admissionwebhook apiserver/apply apiserver/cel apiserver/discovery apiserver/flowcontrol
    apiserver/httpproxy apiserver/openapi apiserver/podlogs apiserver/portforward
    auth certificates client cloudprovider clustertrustbundles controlplane defaulttolerationseconds dryrun dualstack
    events evictions kubelet metrics network podcertificaterequests pods pvc quota scale secrets service serviceaccount
    staleness storageclasses`,
  ),
  ...(RELEASE === '1.36'
    ? each({}, 'configmap')
    : [...each({}, 'podautoscaler'), ...each({ dropsGates: true }, 'apiserver/apidefinitions')]),
  // These configure the scheduler, or add plugins to it.
  ...each(
    {},
    `scheduler/bind scheduler/eventhandler scheduler/extender scheduler/nominated_node_name scheduler/plugins
    scheduler/queueing scheduler/scoring`,
  ),
  // These edit the server's files, or test its listener.
  ...each(OWN_PROCESS, 'apiserver/anonymous apiserver/certreload apiserver/oidc controlplane/audit tls'),
  ...each(
    WORKLOADS,
    `cronjob daemonset deployment disruption endpoints endpointslice job node replicaset replicationcontroller
    scheduler scheduler/filters scheduler/preemption scheduler/preemption/misc scheduler/preemption/nominatednodename
    scheduler/taint statefulset volume`,
  ),
  // Upstream's binder stays, because it provisions volumes through a plugin in the test.
  ['volumescheduling', SCHEDULER],
  // Most of their configurations switch many gates at once.
  ...each(
    { builtIn: ['workloads', 'scheduler', 'resource-claim'], dropsGates: true, minTimeoutSeconds: 1_500 },
    'dra dra/all dra/api dra/default dra/ga',
  ),
  ['garbagecollector', { builtIn: ['garbage-collector'] }],
  ['namespace', { builtIn: ['namespace'] }],
  ['podgc', { builtIn: ['podgc'] }],
  ['servicecidr', { builtIn: ['service-cidr'] }],
  ['ttlcontroller', { builtIn: ['ttl'] }],
]);
