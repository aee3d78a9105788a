import type { TraceEvent } from '../model.ts';
import type { Rig } from '../rig.ts';

export const CORE = '/api/v1/namespaces/default';
export const RBAC = '/apis/rbac.authorization.k8s.io/v1';
export const named = (name: string, rest: object = {}): object => ({ metadata: { name }, ...rest });

export async function statusOf(rig: Rig, ...request: Parameters<Rig['fetch']>): Promise<number> {
  const response = await rig.fetch(...request);
  await response.arrayBuffer();
  return response.status;
}

export function deploy(cluster: Pick<Rig, 'json'>, app: string, replicas: number): Promise<unknown> {
  const template = { metadata: { labels: { app } }, spec: { containers: [{ name: 'c', image: 'i' }] } };
  const body = named(app, { spec: { replicas, selector: { matchLabels: { app } }, template } });
  return cluster.json('/apis/apps/v1/namespaces/default/deployments', { body });
}

/** Binds a cluster role through the first isolate. The result revokes it. */
export async function grant(rig: Rig, user: string, role: string): Promise<() => Promise<unknown>> {
  const body = named(user, { roleRef: { kind: 'ClusterRole', name: role }, subjects: [{ kind: 'User', name: user }] });
  await rig.json(`${RBAC}/clusterrolebindings`, { method: 'POST', body, isolate: 0 });
  return () => rig.json(`${RBAC}/clusterrolebindings/${user}`, { method: 'DELETE', isolate: 0 });
}

/** Creates a service account through the first isolate. */
export async function serviceAccountToken(rig: Rig, name: string): Promise<string> {
  const post = { method: 'POST', isolate: 0 };
  await rig.json(`${CORE}/serviceaccounts`, { ...post, body: named(name) });
  const path = `${CORE}/serviceaccounts/${name}/token`;
  return (await rig.json<{ status: { token: string } }>(path, { ...post, body: { spec: {} } })).status.token;
}

/** A ping has no key, and every key is longer than this. */
const PING_BYTES = 16;
export const isPing = ({ operation, bytes }: TraceEvent): boolean => operation === 'peekget' && bytes < PING_BYTES;

/** The calls of Workers to replicas during `act`, as `operation@replica`. Pings that measure distances are left out. */
export async function callsDuring(rig: Rig, act: () => Promise<unknown>): Promise<string[]> {
  await rig.resetCounts();
  await act();
  const events = await rig.trace({ from: /^worker/, to: /\/main\//, kind: /^(rpc|call|upgrade)$/ });
  return events
    .filter((event) => event.operation !== 'calls' && !isPing(event))
    .map(({ operation, to }) => `${operation}@${to.at(-1)}`);
}
