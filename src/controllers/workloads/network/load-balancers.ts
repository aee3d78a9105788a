/**
 * Gives LoadBalancer Services and Ingresses an address under `--simulated-nodes`, and releases their finalizers. Items are
 * `service/NAMESPACE/NAME`, `ingress/NAMESPACE/NAME`, or empty for all.
 */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { isServed } from '../../../apiserver/config/served-apis.ts';
import { hasRealNode } from '../../../apiserver/outbound/service.ts';
import {
  addressWork,
  awaitsAddress,
  awaitsRelease,
  balancerFinalizers,
} from '../../../apiserver/resources/workload-triggers/load-balancers.ts';
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { ingressClassOf } from '../../../machinery/meta/ingress.ts';
import { isServedAtEdge } from '../../ingresses.ts';
import { ControllerClient, core } from '../../runtime/client.ts';
import { inform } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { readView } from '../../runtime/views.ts';
import { failing, tryWrite } from '../../runtime/write.ts';
import { withFreeAddress } from '../nodes/simulated-addresses.ts';

const services = core('services');
const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const ingressClasses = builtinRow('networking.k8s.io/v1', 'ingressclasses');
const INGRESS_CONTROLLER = 'simulated-ingress-controller';
/** All Ingresses share the last address, as they would that of their controller. */
const INGRESS_HOST = 0xfffe;

const addressOf = (host: number): string => `198.18.${host >> 8}.${host & 0xff}`;

function* hostsExcept(used: ReadonlySet<string>): Generator<number, void> {
  for (let host = 1; host < INGRESS_HOST; host++) if (!used.has(addressOf(host))) yield host;
}

async function freeHosts(cluster: ControllerClient): Promise<Iterable<number>> {
  const summarize = (service: KubeObject): string[] | undefined => {
    const addresses = objects(at(service, 'status', 'loadBalancer', 'ingress')).map(({ ip }) => text(ip));
    return addresses.length > 0 ? addresses : undefined;
  };
  const view = await readView(cluster, { name: 'load-balancers', resource: services, filter: {}, summarize });
  return hostsExcept(new Set([...view.values()].flat()));
}

async function publish(
  cluster: ControllerClient,
  resource: Resource,
  object: KubeObject,
  host: number,
): Promise<Outcome> {
  const component = resource === services ? 'service-controller' : INGRESS_CONTROLLER;
  const describe = failing(component, 'SyncLoadBalancerFailed', 'Error syncing load balancer');
  await tryWrite(cluster, object, describe, async () => {
    const loadBalancer = { ingress: [{ ip: addressOf(host) }] };
    await cluster.updateStatus(resource, object, { ...mapOf(object.status), loadBalancer });
    await inform(cluster, object, { component, reason: 'EnsuredLoadBalancer', message: 'Ensured load balancer' });
  });
  return 'done';
}

/** A chart installs its class on simulated nodes too, where its controller does not run. */
async function hasRealController(cluster: ControllerClient, ingress: KubeObject): Promise<boolean> {
  const installed = await cluster.get(ingressClasses, '', ingressClassOf(ingress));
  return installed !== undefined && hasRealNode(cluster.connection.keyspace);
}

/** The role of the Service controller does not cover Ingresses. */
const asServer = (cluster: ControllerClient): ControllerClient =>
  new ControllerClient(cluster.connection, cluster.pause, { agent: INGRESS_CONTROLLER });

/** On a real node, the finalizer's own controller may run, and have a real load balancer to delete. */
async function release(cluster: ControllerClient, object: KubeObject): Promise<Outcome> {
  if (await hasRealNode(cluster.connection.keyspace)) return 'done';
  const released = new Set(balancerFinalizers(object));
  const patch = { metadata: { finalizers: object.metadata.finalizers!.filter((name) => !released.has(name)) } };
  if (object.kind === services.kind)
    await tryWrite(cluster, object, 'service-controller', () => cluster.patch(services, object, patch, 'status'));
  else
    await tryWrite(asServer(cluster), object, INGRESS_CONTROLLER, () =>
      asServer(cluster).patch(ingresses, object, patch),
    );
  return 'done';
}

export async function assignLoadBalancers(cluster: ControllerClient, item: string): Promise<Outcome> {
  const { config } = cluster.connection;
  if (config.simulatedNodes === 0) return 'done';
  if (item === '') {
    for (const resource of [services, ingresses])
      if (isServed(config, resource.groupVersion, resource.resource))
        await cluster.enqueueFor(resource, {}, (object) =>
          awaitsAddress(object) || awaitsRelease(object) ? [addressWork(object)] : [],
        );
    return 'done';
  }
  const [kind, namespace = '', name = ''] = item.split('/');
  const object = await cluster.get(kind === 'service' ? services : ingresses, namespace, name);
  if (object !== undefined && awaitsRelease(object)) return release(cluster, object);
  if (object === undefined || !awaitsAddress(object)) return 'done';
  if (kind !== 'service') {
    if ((await isServedAtEdge(cluster, object)) || (await hasRealController(cluster, object))) return 'done';
    return publish(asServer(cluster), ingresses, object, INGRESS_HOST);
  }
  return withFreeAddress(cluster, { pool: 'load-balancers', free: () => freeHosts(cluster) }, async (host) =>
    host === undefined ? 'later' : publish(cluster, services, object, host),
  );
}
