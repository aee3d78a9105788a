/** The table of control loops, and the lists of names and queues that follow from it. */

/** The queues that the log stores by their position. Released replicas reject any other, so the list never changes. */
export const LOOPS = [
  'namespace',
  'garbage-collector',
  'clusterrole-aggregation',
  'customresourcedefinition',
  'resourcequota',
  'validatingadmissionpolicy-status',
  'apiservice',
  'certificatesigningrequest',
  'bootstraptoken',
  'flowschema',
  'cluster',
] as const;

interface Loop<Kind extends string, Name extends string, Queue extends string> {
  kind: Kind;
  name: Name;
  /** The queues whose items it handles. */
  queues: readonly Queue[];
  /** When the loop is switched on, it gets the work of every object of these resources; `*` stands for all. */
  inputs: readonly string[];
  /** The loop runs only in clusters that serve this built-in resource. */
  requires?: string;
}

/** A loop of the API server itself, which is never off. */
function server<Name extends string>(name: Name): Loop<'server', Name, Name> {
  return { kind: 'server', name, queues: [name], inputs: [] };
}

/** A loop of kube-controller-manager that `--control-loops` selects. By default its queue has its name. */
function optional<Name extends string, Queue extends string = Name>(
  name: Name,
  inputs: readonly string[],
  ...queues: Queue[]
): Loop<'optional', Name, NoInfer<Queue>> {
  return { kind: 'optional', name, queues: queues.length > 0 ? queues : [name as string as Queue], inputs };
}

/** An optional loop for a resource that not every cluster serves. */
function gated<Name extends string>(name: Name, resource: string): Loop<'optional', Name, Name> {
  return { ...optional(name, [resource]), requires: resource };
}

/** A loop of `--workload-controllers`. These are switched on together. */
function workload<Name extends string>(name: Name): Loop<'workload', Name, Name> {
  return { kind: 'workload', name, queues: [name], inputs: [] };
}

/** Add a loop at the end of its kind: clusters store the names in this order, and resynchronize when it changes. */
export const CONTROL_LOOPS = [
  server('customresourcedefinition'),
  server('flowschema'),
  server('apiservice'),
  server('server-objects'),
  server('resync'),
  server('ipaddress-repair'),
  server('ingress'),
  server('stopped-nodes'),

  optional('namespace', ['namespaces']),
  optional('serviceaccount', ['namespaces'], 'namespace'),
  optional('root-ca-cert-publisher', ['namespaces'], 'namespace'),
  optional('garbage-collector', ['*']),
  optional('clusterrole-aggregation', ['clusterroles']),
  optional('resourcequota', ['resourcequotas'], 'resourcequota', 'resourcequota-status'),
  optional('validatingadmissionpolicy-status', ['validatingadmissionpolicies']),
  optional('csr', ['certificatesigningrequests'], 'certificatesigningrequest'),
  optional('tokencleaner', ['secrets'], 'bootstraptoken'),
  optional('bootstrapsigner', ['secrets']),
  optional('serviceaccount-token', ['secrets']),
  optional('legacy-service-account-token-cleaner', ['secrets'], 'serviceaccount-token'),
  optional('pvc-protection', ['persistentvolumeclaims']),
  optional('pv-protection', ['persistentvolumes'], 'persistentvolume'),
  optional('volumeattributesclass-protection', ['volumeattributesclasses']),
  optional('persistentvolume-phase', ['persistentvolumes'], 'persistentvolume'),
  optional('ephemeral-volume', ['pods']),
  optional('resource-claim', ['pods', 'resourceclaims']),
  optional('service-cidr', ['servicecidrs']),
  optional('podgc', ['pods', 'nodes']),
  optional('ttl', ['nodes']),
  gated('clustertrustbundle-publisher', 'clustertrustbundles'),
  gated('podcertificaterequest-cleaner', 'podcertificaterequests'),
  gated('storage-version-migrator', 'storageversionmigrations'),

  workload('standby'),
  workload('adoption'),
  workload('replicaset'),
  workload('replicationcontroller'),
  workload('deployment'),
  workload('disruption'),
  workload('horizontalpodautoscaler'),
  workload('statefulset'),
  workload('daemonset'),
  workload('job'),
  workload('cronjob'),
  workload('ttl-after-finished'),
  workload('finished-pods'),
  workload('endpoints'),
  workload('endpointslice'),
  workload('endpointslice-mirroring'),
  workload('persistentvolume-binder'),
  workload('persistentvolume-expander'),
  workload('attach-detach'),
  workload('scheduler'),
  workload('node-lifecycle'),
  workload('pod-readiness'),
  workload('taint-eviction'),
  workload('pod-eviction'),
  workload('node-ipam'),
  workload('simulated-nodes'),
  workload('simulated-pod'),
  workload('simulated-volume'),
  workload('simulated-load-balancer'),
  workload('workload-health'),
  workload('device-taint-eviction'),
] as const;

export type ControlLoop = (typeof CONTROL_LOOPS)[number];
type NameOf<Kind> = Extract<ControlLoop, { kind: Kind }>['name'];
export type LoopName = NameOf<'optional'>;
export type WorkloadQueue = NameOf<'workload'>;
export type Queue = ControlLoop['queues'][number];
/** A queue without a position in {@link LOOPS}; `controller-work.ts` has its stored form. */
export type Controller = Exclude<Queue, (typeof LOOPS)[number]>;

/** The values of `--control-loops`. */
export const loopNames: readonly LoopName[] = CONTROL_LOOPS.flatMap((loop) =>
  loop.kind === 'optional' ? loop.name : [],
);

export const WORKLOAD_QUEUES: readonly WorkloadQueue[] = CONTROL_LOOPS.flatMap((loop) =>
  loop.kind === 'workload' ? loop.name : [],
);

export const QUEUES: readonly Queue[] = [...new Set(CONTROL_LOOPS.flatMap<Queue>((loop) => loop.queues))];

export const CONTROLLERS: readonly Controller[] = QUEUES.filter(
  (queue): queue is Controller => !LOOPS.some((numbered) => numbered === queue),
);

export const isLoopOn = (choice: 'all' | 'none' | readonly LoopName[], loop: LoopName): boolean =>
  choice === 'all' || (choice !== 'none' && choice.includes(loop));
