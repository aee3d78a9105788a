/** The Services and NetworkPolicies that do not work. No URL depends on them, so the report only warns. */
import { inNamespace, nameOf } from '../../apiserver/resources/change.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import { lineOf, type Problem } from '../../apiserver/resources/pod-warnings.ts';
import { at, size, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { ENFORCEMENT_LABEL, isContainerNode, whyUnenforced } from '../../machinery/meta/container-nodes.ts';
import type { Events } from './events.ts';
import { type Get, listAll } from './read.ts';
import { type Service, type Services, targetProblem } from './services.ts';
import type { Warnings } from './warnings.ts';

/** For a Service that may only be new. */
export const NO_BALANCER: Problem = {
  reason: 'NoAddress',
  message:
    'nothing has given this LoadBalancer Service an address. Simulated nodes do, and so do container nodes on your own machine. Otherwise use an Ingress, or kubectl port-forward',
};

/** One node of each sort. Undefined if nodes cannot be listed. */
export interface Nodes {
  simulated: KubeObject[] | undefined;
  real: KubeObject[] | undefined;
}

/** A LoadBalancer Service without an address. */
export interface Unaddressed {
  id: string;
  uid: string;
  className: string;
}

export function unaddressed(service: KubeObject): Unaddressed | undefined {
  const lacks =
    at(service, 'spec', 'type') === 'LoadBalancer' && size(at(service, 'status', 'loadBalancer', 'ingress')) === 0;
  if (!lacks || isDeleting(service)) return undefined;
  const className = text(at(service, 'spec', 'loadBalancerClass'));
  return { id: inNamespace(service, `Service/${nameOf(service)}`), uid: service.metadata.uid!, className };
}

export function balancerWarnings(balancers: readonly Unaddressed[], { causes }: Events): Warnings {
  const linesOf = ({ uid, className }: Unaddressed): string[] =>
    className === ''
      ? (causes.get(uid) ?? [lineOf(NO_BALANCER)])
      : [
          `NoAddress: no controller of the loadBalancerClass "${className}" has given it an address. Run that controller on a real node, or remove the class`,
        ];
  return new Map(balancers.map((one) => [one.id, new Set(linesOf(one))]));
}

/** `settled` has `NAMESPACE/NAME` of the Services about which the report says enough. */
export async function serviceWarnings(
  services: readonly Service[],
  known: Services,
  settled: ReadonlySet<string>,
): Promise<Warnings> {
  const found: Warnings = new Map();
  for (const service of services) {
    const { namespace, name, selector, ports, isExternalName } = service;
    if (selector === undefined || isExternalName || settled.has(`${namespace}/${name}`)) continue;
    // Each container node answers at its address without a pod.
    if (namespace === 'kube-system' && name === 'kube-dns') continue;
    const selected = await known.selectedBy(service);
    const problems =
      selected.length === 0
        ? [await known.whyUnselected(service)]
        : ports.flatMap((port) => targetProblem(service, port, selected) ?? []);
    if (problems.length > 0) found.set(`${namespace}/Service/${name}`, new Set(problems.map(lineOf)));
  }
  return found;
}

/** Undefined where a node has joined with a network plugin of its own, which may enforce them. */
function whyNotEnforced({ simulated, real }: Nodes): string | undefined {
  const [node] = real ?? [];
  if (real !== undefined && node === undefined)
    return simulated?.length ? 'simulated nodes carry no traffic. Test it with --nodes' : 'the cluster has no nodes';
  const enforcement = node?.metadata.labels?.[ENFORCEMENT_LABEL];
  return node && isContainerNode(node) && enforcement !== 'enforced' ? whyUnenforced(enforcement) : undefined;
}

export async function policyWarnings(get: Get, nodes: Nodes): Promise<Warnings> {
  const [found, why] = [new Map() as Warnings, whyNotEnforced(nodes)];
  if (why === undefined) return found;
  for await (const policy of listAll(get, '/apis/networking.k8s.io/v1/networkpolicies'))
    found.set(
      inNamespace(policy, `NetworkPolicy/${nameOf(policy)}`),
      new Set([`NotEnforced: nothing enforces it, because ${why}`]),
    );
  return found;
}
