import type { PodOwner } from '../../../src/controllers/runtime/run.ts';
import type { Row } from '../../../src/controllers/runtime/work-queue.ts';
import { type Queue, WORKLOAD_QUEUES } from '../../../src/protocol/services/control-loops.ts';
import { attemptKey } from '../attempts.ts';

/**
 * What work does once it has used up its share. `ordinary` work waits. `essential` work continues on the reserve. So does
 * `cleanup`, which deletions wait for, but it creates nothing. `failover` and `monitor` have allowances of their own.
 */
export type Priority = 'ordinary' | 'cleanup' | 'essential' | 'failover' | 'monitor';

export interface Consumer {
  /** Empty for the cluster's own objects. */
  namespace: string;
  controller: string;
  /** A workload stands for its ReplicaSets, Jobs and pods. What has no name gets a digest that starts with `#`. */
  name: string;
  priority: Priority;
  /** Whether it has a part in replacing a lost pod. */
  replaces: boolean;
}

const PRIORITIES: Partial<Record<Queue, Priority>> = {
  endpoints: 'failover',
  endpointslice: 'failover',
  'endpointslice-mirroring': 'failover',
  'node-lifecycle': 'failover',
  'pod-readiness': 'failover',
  'taint-eviction': 'failover',
  'pod-eviction': 'failover',
  'attach-detach': 'failover',
  podgc: 'failover',
  standby: 'failover',
  job: 'cleanup',
  'simulated-pod': 'cleanup',
  'storage-version-migrator': 'ordinary',
};

const REPLACING: readonly Queue[] = [
  'deployment',
  'replicaset',
  'replicationcontroller',
  'statefulset',
  'daemonset',
  'job',
  'scheduler',
  'simulated-pod',
];

const NAMESPACE = /^([^/]+)$/;
const OBJECT = /^([^/:]+)\/\/?([^/]+)/;
/** Leaves out the last part of the name, which differs among the pods of an owner. */
const POD = /^([^/]+)\/([^/]+)-[^/-]+$|^([^/]+)\/\/?([^/]+)$/;
const KIND_AND_OBJECT = /^[a-z]+\/([^/]+)(?:\/(.*))?/s;
const CLAIM = /^claim:([^/]+)\/(.*)/s;

/** Finds the namespace and the name in an item. The other items belong to the cluster. */
const SUBJECTS: Partial<Record<Queue, RegExp>> = {
  namespace: NAMESPACE,
  resourcequota: NAMESPACE,
  'podcertificaterequest-cleaner': NAMESPACE,
  'serviceaccount-token': OBJECT,
  'pvc-protection': OBJECT,
  'ephemeral-volume': OBJECT,
  'resource-claim': KIND_AND_OBJECT,
  'garbage-collector': /^check-owner:\{"namespace":"([^"]+)"(.*)/s,
  adoption: /^([^/]+)\/(.*)/s,
  replicaset: OBJECT,
  replicationcontroller: OBJECT,
  deployment: OBJECT,
  disruption: KIND_AND_OBJECT,
  horizontalpodautoscaler: OBJECT,
  statefulset: OBJECT,
  daemonset: OBJECT,
  job: OBJECT,
  cronjob: OBJECT,
  'ttl-after-finished': OBJECT,
  endpoints: OBJECT,
  endpointslice: /^(?:service|pods):([^/]+)\/(.*)/s,
  'endpointslice-mirroring': OBJECT,
  'persistentvolume-binder': CLAIM,
  'persistentvolume-expander': OBJECT,
  'attach-detach': CLAIM,
  'pod-readiness': OBJECT,
  'pod-eviction': OBJECT,
  'simulated-pod': POD,
  'simulated-volume': CLAIM,
  'simulated-load-balancer': KIND_AND_OBJECT,
};

/** The hash of a ReplicaSet's template, or the time of a CronJob's Job. */
const GENERATED_SUFFIX = /-(?:[4-9bcdf]{6,10}|\d{8})$/;

const shareName = (name: string): string =>
  /^[\w./-]{0,80}$/.test(name) ? name.replace(GENERATED_SUFFIX, '') : `#${attemptKey(name)}`;

/** Each pass asks again for every entry of a backlog. */
const known = new WeakMap<object, Consumer>();

export function consumerOf(row: Pick<Row, 'loop' | 'item'>): Consumer {
  if (!known.has(row)) known.set(row, parseConsumer(row));
  return known.get(row)!;
}

function parseConsumer({ loop, item }: Pick<Row, 'loop' | 'item'>): Consumer {
  const [, namespace = '', name = ''] = SUBJECTS[loop]?.exec(item)?.filter(Boolean) ?? ['', '', item];
  const priority = PRIORITIES[loop] ?? (WORKLOAD_QUEUES.some((queue) => queue === loop) ? 'ordinary' : 'essential');
  return {
    namespace,
    // With a share of its own, a CronJob would create Jobs faster than they can run.
    controller: loop === 'job' && /-\d{8}(?:-\w{5})?$/.test(name) ? 'cronjob' : loop,
    name: shareName(loop === 'job' && item.endsWith('/pod') ? name.replace(/-\w{5}$/, '') : name),
    priority: loop === 'node-lifecycle' && item === 'monitor' ? 'monitor' : priority,
    replaces: REPLACING.includes(loop),
  };
}

/** One item places all pods, so each pays for itself. */
export function placementOf({ namespace, name }: PodOwner): Consumer {
  return { namespace, controller: 'scheduler', name: shareName(name), priority: 'ordinary', replaces: true };
}
