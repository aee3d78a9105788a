/** The pods behind a Service, as its Endpoints and EndpointSlices show them. */

import { normalizeAddress } from '../../../apiserver/config/fields/network.ts';
import { isDeleting, nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import { at, condition, int, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { firstByKey } from '../../../util/lists.ts';
import type { Sliced } from '../../runtime/step-meter.ts';

const HEADLESS = 'service.kubernetes.io/headless';
const TRIGGER_TIME = 'endpoints.kubernetes.io/last-change-trigger-time';

/** To build, compare or sort one. */
export const PORT_STEPS = 100;
export const ADDRESS_STEPS = 150;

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

/**
 * Members with the same ports, in an order that is the same for any subset of them. Replicas share one list, so few keys
 * have to be built.
 */
export function* groupByPorts(members: readonly Member[]): Sliced<Member[][]> {
  const [byKey, byList] = [new Map<string, Member[]>(), new Map<Port[], Member[]>()];
  for (const member of members) {
    const { ports } = member;
    if (!byList.has(ports)) {
      yield PORT_STEPS * ports.length;
      const key = ports.map(portKey).sort().join();
      if (!byKey.has(key)) byKey.set(key, []);
      byList.set(ports, byKey.get(key)!);
    }
    byList.get(ports)!.push(member);
  }
  return [...byKey.keys()].sort().map((key) => byKey.get(key)!);
}

/** A member as a view holds it. `targets` is JSON: the numbers of its ports that the Service names. */
export type StoredMember = Omit<Member, 'ports'> & { targets: string };

const targetKey = (name: JsonValue | undefined, protocol: JsonValue | undefined): string =>
  `${text(name)} ${text(protocol)}`;

export const namedTargets = (service: KubeObject): Set<string> =>
  new Set(
    objects(at(service, 'spec', 'ports')).flatMap(({ targetPort, protocol }) =>
      typeof targetPort === 'string' ? [targetKey(targetPort, protocol)] : [],
    ),
  );

/** A named target is looked up in the containers, then in the sidecars. */
function targetsOf(pod: KubeObject, named: ReadonlySet<string>): [key: string, port: number][] {
  const sidecars = objects(at(pod, 'spec', 'initContainers')).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const declared = [...objects(at(pod, 'spec', 'containers')), ...sidecars].flatMap(({ ports }) => objects(ports));
  return [...firstByKey(declared, ({ name, protocol }) => targetKey(name, protocol))]
    .filter(([key]) => named.has(key))
    .map(([key, { containerPort }]) => [key, int(containerPort)]);
}

/** A pod without a named target does not serve that port. */
export function* withPorts(service: KubeObject, stored: Iterable<StoredMember>): Sliced<Member[]> {
  const own = objects(at(service, 'spec', 'ports')).map((one) => ({
    target: one.targetPort,
    port: portOf({ ...one, port: one.targetPort }),
  }));
  const byTargets = new Map<string, Port[]>();
  const members: Member[] = [];
  for (const member of stored) {
    if (!byTargets.has(member.targets)) {
      yield PORT_STEPS * own.length;
      const numbers = new Map<string, number>(JSON.parse(member.targets));
      const ports = own.flatMap(({ target, port }) => {
        if (typeof target !== 'string') return target === undefined ? [] : [port];
        const number = numbers.get(targetKey(target, port.protocol));
        return number === undefined ? [] : [{ ...port, port: number }];
      });
      byTargets.set(member.targets, ports);
    }
    members.push({ ...member, ports: byTargets.get(member.targets)! });
  }
  return members;
}

export function memberOf(service: KubeObject, named: ReadonlySet<string>, pod: KubeObject): StoredMember {
  const { namespace = '', name = '', uid = '' } = pod.metadata;
  const ready = condition(at(pod, 'status', 'conditions'), 'Ready');
  const isInDomain = at(pod, 'spec', 'subdomain') === service.metadata.name;
  return {
    targetRef: { kind: 'Pod', namespace, name, uid },
    addresses: objects(at(pod, 'status', 'podIPs')).map(({ ip }) => normalizeAddress(text(ip))),
    targets: JSON.stringify(targetsOf(pod, named)),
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
  shown: ReadonlyMap<string, boolean | undefined> | undefined,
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
