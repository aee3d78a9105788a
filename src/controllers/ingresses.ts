/**
 * Publishes the host names and the problems of the Ingresses that the edge serves. Routing does not depend on it. Items are
 * `NAMESPACE/NAME`, `NAMESPACE/` after a change of a Service, `NAMESPACE/*` for the problems between Ingresses, or empty for
 * the class and all Ingresses. It passes on those of `workload-triggers/gateways.ts`.
 */

import { builtinRow, namedAs } from '../apiserver/admission/lookup.ts';
import { servedDomain, servedLabelOf } from '../apiserver/config/ingress-names.ts';
import { originalUidOf } from '../apiserver/config/original-uid.ts';
import { isServed } from '../apiserver/config/served-apis.ts';
import { reviewIngress } from '../apiserver/ingress/review.ts';
import { NamespaceReview } from '../apiserver/ingress/shared-review.ts';
import { endpointSlicesOf } from '../apiserver/outbound/service.ts';
import { GATEWAY_ACCESS, GATEWAY_STATUS } from '../apiserver/resources/workload-triggers/gateways.ts';
import {
  ALL_INGRESSES,
  hasEdgeNames,
  ingressWork,
  sharedIngressWork,
} from '../apiserver/resources/workload-triggers/ingresses.ts';
import { mapOf } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { GATEWAY_GROUP } from '../machinery/meta/gateway.ts';
import {
  INGRESS_CLASS,
  INGRESS_CONTROLLER,
  ingressClassOf,
  isEdgeClass,
  ruleHostsOf,
} from '../machinery/meta/ingress.ts';
import type { WorkItem } from '../protocol/storage/keyspace.ts';
import type { ControllerClient } from './runtime/client.ts';
import { pathOf } from './runtime/connection.ts';
import { warn } from './runtime/events.ts';
import { retryLater, tryWrite } from './runtime/write.ts';

const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const classes = builtinRow('networking.k8s.io/v1', 'ingressclasses');
const services = builtinRow('v1', 'services');
const COMPONENT = 'gunwale-ingress-controller';

const installedClassOf = (cluster: ControllerClient, ingress: KubeObject): Promise<KubeObject | undefined> =>
  cluster.get(classes, '', ingressClassOf(ingress));

export const isServedAtEdge = async (cluster: ControllerClient, ingress: KubeObject): Promise<boolean> =>
  servedDomain(cluster.connection.config) !== undefined &&
  isEdgeClass(ingressClassOf(ingress), await installedClassOf(cluster, ingress));

const allWorkFor = (ingress: KubeObject): WorkItem[] => [ingressWork(ingress), sharedIngressWork(ingress)];

async function syncAll(cluster: ControllerClient): Promise<void> {
  const { config } = cluster.connection;
  if (!isServed(config, ingresses.groupVersion, ingresses.resource)) return;
  const isOn = config.ingress !== 'off';
  if (isOn && isServed(config, classes.groupVersion, classes.resource)) await createClass(cluster);
  await cluster.enqueueFor(ingresses, {}, (each) =>
    isOn ? allWorkFor(each) : hasEdgeNames(each) ? [ingressWork(each)] : [],
  );
}

async function createClass(cluster: ControllerClient): Promise<void> {
  if ((await cluster.get(classes, '', INGRESS_CLASS)) !== undefined) return;
  const { groupVersion: apiVersion, kind } = classes;
  const object = { apiVersion, kind, metadata: { name: INGRESS_CLASS }, spec: { controller: INGRESS_CONTROLLER } };
  await cluster.api.create(pathOf(classes, ''), object).catch(retryLater(cluster, `IngressClass ${INGRESS_CLASS}`));
}

function addressesOf(uid: string, ingress: KubeObject, authority: string): JsonObject[] {
  const [domain, port = '443'] = authority.split(':');
  return ruleHostsOf(ingress).map((host) => ({
    hostname: `${servedLabelOf(uid, ingress, host)}.${domain}`,
    ports: [{ port: Number(port), protocol: 'TCP' }],
  }));
}

async function reportProblems(
  cluster: ControllerClient,
  ingress: KubeObject,
  installed: KubeObject | undefined,
): Promise<void> {
  const problems = await reviewIngress(ingress, installed, {
    async services(namespace, names) {
      const found: KubeObject[] = [];
      await cluster.each(services, { namespace, selector: namedAs(names) }, (one) => found.push(one));
      return found;
    },
    slices: (namespace, name) =>
      endpointSlicesOf(cluster.connection.keyspace, { namespace, name }, { type: 'linearizable' }),
  });
  for (const problem of problems) await warn(cluster, ingress, { ...problem, component: COMPONENT, once: true });
}

async function reportSharedProblems(cluster: ControllerClient, namespace: string): Promise<void> {
  const { config } = cluster.connection;
  if (config.ingress === 'off') return;
  const installed = new Map<string | undefined, KubeObject>();
  await cluster.each(classes, {}, (one) => installed.set(one.metadata.name, one));
  const review = new NamespaceReview((one, host) => servedLabelOf(originalUidOf(config), one, host));
  const subjects: KubeObject[] = [];
  await cluster.each(ingresses, { namespace }, (one) => {
    if (review.isTooLarge || !isEdgeClass(ingressClassOf(one), installed.get(ingressClassOf(one)))) return;
    review.add(one);
    const { name, uid, resourceVersion } = one.metadata;
    subjects.push({ apiVersion: one.apiVersion, kind: one.kind, metadata: { namespace, name, uid, resourceVersion } });
  });
  const problemsOf = await review.problems((names, visit) =>
    cluster.each(services, { namespace, selector: namedAs(names) }, visit),
  );
  for (const subject of subjects)
    for (const problem of problemsOf(subject.metadata.name!))
      await warn(cluster, subject, { ...problem, component: COMPONENT, once: true });
}

/** Services and Ingresses are inputs of HTTPRoutes too, and their items serve both. */
async function publishGatewayApi(cluster: ControllerClient, item: string): Promise<void> {
  const [, prefix, namespace = ''] = /^([a-z-]+:|)([^/]*)(?:\/\*?)?$/.exec(item) ?? [];
  if (prefix === undefined) return;
  if (!(await cluster.connection.customResources()).some(({ group }) => group === GATEWAY_GROUP)) return;
  const { followGatewayInputs, publishGatewayStatus, syncGateways } = await import('./gateways.ts');
  if (namespace === '') return syncGateways(cluster);
  const isLocal = prefix === GATEWAY_STATUS || item.endsWith(ALL_INGRESSES);
  return isLocal
    ? publishGatewayStatus(cluster, namespace)
    : followGatewayInputs(cluster, namespace, prefix === GATEWAY_ACCESS);
}

/** Ingresses come first, so that they never wait for routes that fail. */
export async function publishIngress(cluster: ControllerClient, item: string): Promise<void> {
  if (!item.includes(':')) await publishOwn(cluster, item);
  await publishGatewayApi(cluster, item);
}

async function publishOwn(cluster: ControllerClient, item: string): Promise<void> {
  if (item === '') return syncAll(cluster);
  if (item.endsWith('/')) return cluster.enqueueFor(ingresses, { namespace: item.slice(0, -1) }, allWorkFor);
  if (item.endsWith(`/${ALL_INGRESSES}`)) return reportSharedProblems(cluster, item.split('/')[0]!);
  const { config } = cluster.connection;
  const ingress = await cluster.getItem(ingresses, item);
  if (ingress === undefined) return;
  const isOn = config.ingress !== 'off';
  const installed = isOn ? await installedClassOf(cluster, ingress) : undefined;
  if (isOn) await reportProblems(cluster, ingress, installed);
  const isOwn = isOn && isEdgeClass(ingressClassOf(ingress), installed);
  if (isOwn && config.ingressDomain === undefined) {
    const message =
      'The deployment has no ingress domain: its operator sets one with "gunwale deploy --ingress-domain"';
    await warn(cluster, ingress, { component: COMPONENT, reason: 'NoIngressDomain', message });
  }
  const domain = isOwn ? servedDomain(config) : undefined;
  if (domain === undefined && !hasEdgeNames(ingress)) return;
  const loadBalancer = domain === undefined ? {} : { ingress: addressesOf(originalUidOf(config), ingress, domain) };
  await tryWrite(cluster, ingress, COMPONENT, () =>
    cluster.updateStatus(ingresses, ingress, { ...mapOf(ingress.status), loadBalancer }),
  );
}
