import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { NODES, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { items } from './support.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
export const UNREACHABLE = ['unreachable:NoExecute', 'unreachable:NoSchedule'];

let beats = 0;
/** The kubelet's clock is years behind. */
export const kubeletTime = (year = 2020): string =>
  new Date(Date.UTC(year, 0) + 1000 * beats++).toISOString().replace('Z', '000Z');

/** Plays the kubelets of the cluster that `current` returns. */
export function kubelets(current: () => Cluster) {
  async function report(name: string, status = 'True', ...more: JsonObject[]) {
    const conditions = [{ type: 'Ready', status, lastHeartbeatTime: kubeletTime() }, ...more];
    await current().api.mergePatch(`${NODES}/${name}/status`, { status: { conditions } });
    await current().settle();
  }

  async function join(...names: string[]) {
    for (const name of names) {
      await current().api.create(NODES, { metadata: { name, labels: { 'kubernetes.io/hostname': name } } });
      await current().api.create(LEASES, { metadata: { name }, spec: { renewTime: kubeletTime() } });
      await report(name);
    }
  }

  const renew = (name: string, year?: number) =>
    current().api.mergePatch(`${LEASES}/${name}`, { spec: { renewTime: kubeletTime(year) } });

  /** Lets time pass while these nodes renew their leases. The loops hibernate in between. */
  async function live(seconds: number, ...names: string[]) {
    for (let left = seconds; left > 0; left -= 10) {
      for (const name of names) await renew(name);
      await current().pass(Math.min(left, 10) * 1000);
      current().evict();
    }
  }

  async function edit(name: string, patch: JsonObject) {
    await current().api.mergePatch(`${NODES}/${name}`, patch);
    await current().settle();
  }

  const taints = async (name: string): Promise<string[]> =>
    ((await current().find(`${NODES}/${name}`)).spec.taints ?? [])
      .map(({ key, effect }: Record<string, string>) => `${key!.replace('node.kubernetes.io/', '')}:${effect}`)
      .sort();
  const conditions = async (path: string) => (await current().find(path)).status.conditions;
  const readiness = async (path: string): Promise<string> =>
    (await conditions(path)).find(({ type }: JsonObject) => type === 'Ready').status;
  const deleted = async () =>
    (await items(current(), PODS))
      .filter(({ metadata }) => metadata.deletionTimestamp)
      .map(({ metadata }) => metadata.name);
  return { report, join, renew, live, edit, taints, conditions, readiness, deleted };
}
