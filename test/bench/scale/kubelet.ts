/** The API traffic of one kubelet. Containers start and stop at once. */

import { randomInt, randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { at, objects, text } from '../../../src/machinery/api/fields.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { type Caller, inBackground, type Traffic } from './traffic.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
/** Seconds between calls at full speed. Each of 30 pods has its token renewed after 48 minutes. */
const PERIODS = { lease: 10, nodeStatus: 300, podStatus: 20, token: 96 };
const POD_CONDITIONS = ['PodReadyToStartContainers', 'Initialized', 'ContainersReady', 'Ready'];

export const nodeName = (index: number): string => `node-${index}`;
export const nodeToken = (index: number): string => `kubelet-token-${index}`;
const timestamp = (): string => new Date().toISOString().replace(/\.\d+/, '');
const pathOf = ({ metadata }: KubeObject): string => `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`;
export const podAddress = (n: number): string => `10.${128 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}`;

function podStatus(pod: KubeObject, isReady: boolean): object {
  const [now, ip] = [timestamp(), podAddress(randomInt(1 << 20, 1 << 22))];
  const state = isReady ? { running: { startedAt: now } } : { waiting: { reason: 'ContainerCreating' } };
  return {
    phase: isReady ? 'Running' : 'Pending',
    startTime: now,
    hostIP: '10.1.0.1',
    ...(isReady && { podIP: ip, podIPs: [{ ip }] }),
    conditions: POD_CONDITIONS.map((type) => ({ type, status: isReady ? 'True' : 'False', lastTransitionTime: now })),
    containerStatuses: objects(at(pod, 'spec', 'containers')).map(({ name, image }) => ({
      name,
      image,
      imageID: image,
      ready: isReady,
      started: isReady,
      restartCount: 0,
      state,
    })),
  };
}

/** The watches of the Secrets and ConfigMaps that a pod mounts. */
function mountsOf(pod: KubeObject): string[] {
  const sources = objects(at(pod, 'spec', 'volumes')).flatMap((one) => [
    one,
    ...objects(at(one, 'projected', 'sources')),
  ]);
  return sources
    .flatMap((one) => [
      ['secrets', text(at(one, 'secret', 'secretName'))],
      ['configmaps', text(at(one, 'configMap', 'name'))],
    ])
    .filter(([, name]) => name !== '')
    .map(
      ([kind, name]) => `/api/v1/namespaces/${pod.metadata.namespace}/${kind}?fieldSelector=metadata.name%3D${name}&`,
    );
}

export class Kubelet {
  readonly name: string;
  /** By uid. */
  readonly pods = new Map<string, KubeObject>();
  /** Whether its Node was ever seen tainted as unreachable. */
  wasTainted = false;
  readonly #traffic: Traffic;
  readonly #stop = new AbortController();
  readonly #caller: Caller;
  readonly #mounts = new Map<string, AbortController>();
  /** By uid, the calls in progress for a pod. */
  readonly #syncs = new Map<string, Promise<void>>();
  readonly #onRunning: (pod: KubeObject) => void;
  #lease: KubeObject | undefined;

  constructor(
    traffic: Traffic,
    index: number,
    isolate: number,
    onRunning: (pod: KubeObject) => void = () => undefined,
  ) {
    [this.name, this.#traffic, this.#onRunning] = [nodeName(index), traffic, onRunning];
    this.#caller = { token: nodeToken(index), isolate, signal: this.#stop.signal };
    setMaxListeners(0, this.#stop.signal);
  }

  start(): void {
    const [traffic, caller] = [this.#traffic, this.#caller];
    const tasks = [
      traffic.inform(caller, `/api/v1/pods?fieldSelector=spec.nodeName%3D${this.name}&`, (type, pod) =>
        this.#seePod(type, pod),
      ),
      traffic.inform(caller, `/api/v1/nodes?fieldSelector=metadata.name%3D${this.name}&`, (_, node) => {
        this.wasTainted ||= objects(at(node, 'spec', 'taints')).some(({ key }) => text(key).endsWith('unreachable'));
      }),
      traffic.inform(caller, '/api/v1/services?fieldSelector=spec.clusterIP!%3DNone&'),
      this.#every(PERIODS.lease, () => this.renewLease()),
      this.#every(PERIODS.nodeStatus, () => this.#reportNode()),
      this.#every(PERIODS.podStatus, () => this.#withAnyPod((pod) => this.#reportProbe(pod))),
      this.#every(PERIODS.token, () => this.#withAnyPod((pod) => this.#requestToken(pod))),
    ];
    for (const task of tasks) inBackground(caller, task);
  }

  stop(): void {
    for (const controller of [this.#stop, ...this.#mounts.values()]) controller.abort();
  }

  #call(method: string, path: string, body?: object): Promise<KubeObject | undefined> {
    return this.#traffic.call(this.#caller, method, path, body);
  }

  async #every(seconds: number, act: () => Promise<unknown>): Promise<void> {
    const ms = (seconds * 1000) / this.#traffic.speed;
    for (let due = Date.now() + Math.random() * ms; ; due = Math.max(due + ms, Date.now())) {
      await sleep(Math.max(0, due - Date.now()), undefined, { signal: this.#stop.signal });
      await act();
    }
  }

  async renewLease(): Promise<void> {
    const renewTime = new Date().toISOString().replace('Z', '000Z');
    const spec = { holderIdentity: this.name, leaseDurationSeconds: 40, renewTime };
    const known = this.#lease ?? (await this.#call('GET', `${LEASES}/${this.name}`));
    if (known !== undefined) this.#lease = await this.#call('PUT', `${LEASES}/${this.name}`, { ...known, spec });
    else {
      const node = await this.#call('GET', `/api/v1/nodes/${this.name}`);
      if (node === undefined) throw new Error(`${this.name} is missing.`);
      const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name: this.name, uid: node.metadata.uid }];
      this.#lease = await this.#call('POST', LEASES, { metadata: { name: this.name, ownerReferences }, spec });
    }
  }

  #reportNode(): Promise<unknown> {
    const conditions = [{ type: 'Ready', status: 'True', reason: 'KubeletReady', lastHeartbeatTime: timestamp() }];
    return this.#call('PATCH', `/api/v1/nodes/${this.name}/status`, { status: { conditions } });
  }

  async #withAnyPod(act: (pod: KubeObject) => Promise<unknown>): Promise<void> {
    const running = [...this.pods.values()].filter(({ metadata }) => !metadata.deletionTimestamp);
    const pod = running[Math.floor(Math.random() * running.length)];
    if (pod !== undefined) await this.#inTurn(pod, () => act(pod));
  }

  #inTurn({ metadata: { uid = '' } }: KubeObject, act: () => Promise<unknown>): Promise<void> {
    const sync = Promise.resolve(this.#syncs.get(uid)).then(async () => void (await act()));
    this.#syncs.set(uid, sync);
    return sync;
  }

  async #reportProbe(pod: KubeObject): Promise<void> {
    await this.#reportPod(pod, { message: timestamp() });
    await this.#recordEvent(pod, 'Unhealthy');
  }

  async #reportPod(pod: KubeObject, status: object): Promise<void> {
    if (await this.#call('GET', pathOf(pod)))
      await this.#call('PATCH', `${pathOf(pod)}/status`, { metadata: { uid: pod.metadata.uid }, status });
  }

  #recordEvent({ metadata: { namespace, name, uid } }: KubeObject, reason: string): Promise<unknown> {
    return this.#call('POST', `/api/v1/namespaces/${namespace}/events`, {
      metadata: { name: `${name}.${randomUUID().slice(-12)}` },
      involvedObject: { apiVersion: 'v1', kind: 'Pod', namespace, name, uid },
      source: { component: 'kubelet', host: this.name },
      ...{ type: 'Normal', reason, message: `${reason}: container app`, count: 1, lastTimestamp: timestamp() },
    });
  }

  #requestToken({ metadata: { namespace, name, uid } }: KubeObject): Promise<unknown> {
    const spec = { expirationSeconds: 3607, boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name, uid } };
    return this.#call('POST', `/api/v1/namespaces/${namespace}/serviceaccounts/default/token`, { spec });
  }

  #seePod(type: string, seen: KubeObject): void {
    if (type === 'RESET') return void this.pods.clear();
    const { managedFields: _, ...metadata } = seen.metadata;
    const [pod, uid] = [{ ...seen, metadata }, metadata.uid!];
    const before = this.pods.get(uid);
    if (type === 'DELETED') this.pods.delete(uid);
    else this.pods.set(uid, pod);
    if (type !== 'MODIFIED') this.#watchMounts();
    if (type === 'DELETED') return void this.#syncs.delete(uid);
    if (metadata.deletionTimestamp !== undefined) {
      if (!before?.metadata.deletionTimestamp)
        inBackground(
          this.#caller,
          this.#inTurn(pod, () => this.#kill(pod)),
        );
    } else if (at(pod, 'status', 'phase') === 'Running') this.#onRunning(pod);
    else if (before === undefined)
      inBackground(
        this.#caller,
        this.#inTurn(pod, () => this.#run(pod)),
      );
  }

  async #run(pod: KubeObject): Promise<void> {
    await Promise.all([this.#reportPod(pod, podStatus(pod, false)), this.#requestToken(pod)]);
    await this.#reportPod(pod, podStatus(pod, true));
    for (const reason of ['Pulled', 'Created', 'Started']) await this.#recordEvent(pod, reason);
  }

  async #kill(pod: KubeObject): Promise<void> {
    await this.#recordEvent(pod, 'Killing');
    await this.#reportPod(pod, { phase: 'Succeeded', conditions: [{ type: 'Ready', status: 'False' }] });
    await this.#call('DELETE', pathOf(pod), { gracePeriodSeconds: 0, preconditions: { uid: pod.metadata.uid } });
  }

  #watchMounts(): void {
    const wanted = new Set([...this.pods.values()].flatMap(mountsOf));
    for (const [path, controller] of this.#mounts)
      if (!wanted.has(path) && this.#mounts.delete(path)) controller.abort();
    if (this.#stop.signal.aborted) return;
    for (const path of wanted.difference(this.#mounts)) {
      const controller = new AbortController();
      const caller = { ...this.#caller, signal: controller.signal };
      this.#mounts.set(path, controller);
      inBackground(caller, this.#traffic.inform(caller, path));
    }
  }
}
