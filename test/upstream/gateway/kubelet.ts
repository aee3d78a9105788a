/** Plays the kubelet of one node. Each of its pods is an echo server, with an address of its own in this network namespace. */
import { execFileSync } from 'node:child_process';
import type { Server } from 'node:http';
import { type Answer, type Api, pause, STRATEGIC, type Tree } from '../../e2e/api.ts';
import { startEcho } from './echo.ts';

/** Of test/runner/network.sh, so no address is added outside it. */
const DEVICE = 'test0';
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const RENEW_MS = 10_000;

function bodyOf({ code, text, json }: Answer): Tree {
  if (code >= 300) throw new Error(`The stand-in for the kubelet got ${code}: ${text}`);
  return json;
}

const pathOf = ({ metadata }: Tree): string => `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`;

export class Kubelet {
  readonly #api: Api;
  readonly #node: string;
  /** By the pod's uid. */
  readonly #servers = new Map<string, Server>();
  #renewedAt = 0;

  constructor(api: Api, node: string) {
    this.#api = api;
    this.#node = node;
  }

  /** Ends when the signal is aborted, and rejects if a request fails. */
  async run(signal: AbortSignal): Promise<void> {
    const capacity = { cpu: '64', memory: '64Gi', pods: '110' };
    const status = { capacity, allocatable: capacity, conditions: [{ type: 'Ready', status: 'True' }] };
    bodyOf(await this.#api.post('/api/v1/nodes', { metadata: { name: this.#node }, status }));
    try {
      for (; !signal.aborted; await pause(500)) await this.#sync();
    } finally {
      for (const server of this.#servers.values()) server.close().closeAllConnections();
    }
  }

  async #sync(): Promise<void> {
    if (Date.now() - this.#renewedAt > RENEW_MS) await this.#renew();
    const { items } = bodyOf(await this.#api.get(`/api/v1/pods?fieldSelector=spec.nodeName=${this.#node}`));
    for (const pod of items) {
      if (pod.metadata.deletionTimestamp !== undefined) await this.#stop(pod);
      else if (!this.#servers.has(pod.metadata.uid)) await this.#start(pod);
    }
  }

  async #renew(): Promise<void> {
    this.#renewedAt = Date.now();
    const renewTime = new Date().toISOString().replace('Z', '000Z');
    const spec = { holderIdentity: this.#node, leaseDurationSeconds: 40, renewTime };
    const lease = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata: { name: this.#node }, spec };
    bodyOf(await this.#api.apply(`${LEASES}/${this.#node}`, 'kubelet', lease));
  }

  async #start(pod: Tree): Promise<void> {
    const { uid, namespace, name } = pod.metadata;
    const ip = `198.18.1.${this.#servers.size + 1}`;
    execFileSync('ip', ['address', 'add', `${ip}/32`, 'dev', DEVICE]);
    this.#servers.set(uid, await startEcho(ip, { namespace, pod: name }));
    const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: new Date().toISOString() }];
    const status = { phase: 'Running', podIP: ip, podIPs: [{ ip }], conditions };
    bodyOf(await this.#api.patch(`${pathOf(pod)}/status`, STRATEGIC, { status }));
  }

  async #stop(pod: Tree): Promise<void> {
    this.#servers.get(pod.metadata.uid)?.close().closeAllConnections();
    bodyOf(await this.#api.delete(pathOf(pod), { gracePeriodSeconds: 0 }));
  }
}
