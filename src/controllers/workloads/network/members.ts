/** The pods behind a Service, as its Endpoints and EndpointSlices show them. */

import { normalizeAddress } from '../../../apiserver/config/fields/network.ts';
import { isDeleting, nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import { at, condition, int, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';

const HEADLESS = 'service.kubernetes.io/headless';
const TRIGGER_TIME = 'endpoints.kubernetes.io/last-change-trigger-time';

export type Port = { name: string; port: number; protocol: string; appProtocol?: string | undefined };

export interface Member {
  targetRef: { kind: 'Pod'; namespace: string; name: string; uid: string };
  addresses: string[];
  ports: Port[];
  nodeName: string | undefined;
  hostname: string | undefined;
  serving: boolean;
  terminating: boolean;
  /** When the pod's readiness last changed; empty if it never did. */
  changedAt: string;
}

export const portOf = ({ name, port, protocol, appProtocol }: JsonObject): Port => ({
  name: text(name),
  port: int(port),
  protocol: text(protocol),
  appProtocol: text(appProtocol) || undefined,
});

export const portKey = ({ name, port, protocol, appProtocol = '' }: Port): string =>
  `${name} ${port} ${protocol} ${appProtocol}`;

const isSamePort = (a: Port, b: Port): boolean =>
  a.port === b.port && a.name === b.name && a.protocol === b.protocol && a.appProtocol === b.appProtocol;

/** Members with the same ports. Neighbours are usually replicas, so few keys have to be built. */
export function groupByPorts(members: readonly Member[]): Member[][] {
  let last: { ports: Port[]; key: string } | undefined;
  const keyOf = ({ ports }: Member): string => {
    if (last?.ports.length !== ports.length || !last.ports.every((port, i) => isSamePort(port, ports[i]!)))
      last = { ports: [...ports], key: ports.map(portKey).sort().join() };
    return last.key;
  };
  return [...Map.groupBy(members, keyOf).values()];
}

/** A named target is looked up in the containers, then in the sidecars. A pod without it does not serve that port. */
function targetPorts(service: KubeObject, pod: KubeObject): Port[] {
  const sidecars = objects(at(pod, 'spec', 'initContainers')).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const declared = [...objects(at(pod, 'spec', 'containers')), ...sidecars].flatMap(({ ports }) => objects(ports));
  return objects(at(service, 'spec', 'ports')).flatMap(({ targetPort, ...own }) => {
    const port =
      typeof targetPort === 'string'
        ? declared.find(({ name, protocol }) => name === targetPort && protocol === own.protocol)?.containerPort
        : targetPort;
    return port === undefined ? [] : [portOf({ ...own, port })];
  });
}

export function memberOf(service: KubeObject, pod: KubeObject): Member {
  const { namespace = '', name = '', uid = '' } = pod.metadata;
  const ready = condition(at(pod, 'status', 'conditions'), 'Ready');
  const isInDomain = at(pod, 'spec', 'subdomain') === service.metadata.name;
  return {
    targetRef: { kind: 'Pod', namespace, name, uid },
    addresses: objects(at(pod, 'status', 'podIPs')).map(({ ip }) => normalizeAddress(text(ip))),
    ports: targetPorts(service, pod),
    nodeName: nodeNameOf(pod) || undefined,
    hostname: (isInDomain && text(at(pod, 'spec', 'hostname'))) || undefined,
    serving: ready?.status === 'True',
    terminating: isDeleting(pod),
    changedAt: text(ready?.lastTransitionTime),
  };
}

export const familiesOf = (service: KubeObject): string[] => texts(at(service, 'spec', 'ipFamilies'));

export const publishesUnready = (service: KubeObject): boolean =>
  at(service, 'spec', 'publishNotReadyAddresses') === true;

/** The Service's labels, and whether it is headless. */
export function inheritedLabels(service: KubeObject): Record<string, string> {
  const { [HEADLESS]: _, ...labels } = service.metadata.labels ?? {};
  return at(service, 'spec', 'clusterIP') === 'None' ? { ...labels, [HEADLESS]: '' } : labels;
}

/**
 * The value of {@link TRIGGER_TIME}: the Service's creation for the first write, then the earliest change of readiness
 * that was not yet shown. `shown` has the published readiness by pod uid.
 */
export function triggerTime(
  service: KubeObject,
  members: readonly Member[],
  shown: ReadonlyMap<string, boolean> | undefined,
): string | undefined {
  if (shown === undefined) return service.metadata.creationTimestamp ?? undefined;
  return members
    .filter(({ targetRef, serving, changedAt }) => changedAt !== '' && shown.get(targetRef.uid) !== serving)
    .map(({ changedAt }) => changedAt)
    .sort()[0];
}

/** The annotations of an object, with this trigger time or none. */
export function withTriggerTime(object: KubeObject | undefined, time: string | undefined): Record<string, string> {
  const { [TRIGGER_TIME]: _, ...others } = object?.metadata.annotations ?? {};
  return time === undefined ? others : { ...others, [TRIGGER_TIME]: time };
}
