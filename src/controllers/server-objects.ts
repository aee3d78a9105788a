/** Restores what kube-apiserver owns, after a deletion, an edit or a start. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { kubernetesService } from '../apiserver/bootstrap/objects.ts';
import { reconcileObjects } from '../apiserver/bootstrap/reconcile.ts';
import type { Cause } from '../apiserver/bootstrap/revise.ts';
import { bootstrapTable } from '../apiserver/config/bootstrap-table.ts';
import { serviceRanges } from '../apiserver/config/fields/network.ts';
import { isDeleting } from '../apiserver/resources/controlled.ts';
import { AUTOMANAGED } from '../machinery/api/api-service.ts';
import { at, mapOf, texts } from '../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../machinery/api/object.ts';
import { type Cluster, core, pathTo } from './cluster.ts';
import { ApiError, pathOf } from './connection.ts';
import { warn } from './events.ts';
import type { Outcome } from './outcome.ts';
import { serviceCidrs } from './service-cidrs.ts';

const services = core('services');
const apiServices = builtinRow('apiregistration.k8s.io/v1', 'apiservices');

export async function repairServerObjects(cluster: Cluster, cause: Cause): Promise<Outcome> {
  const { config, keyspace, now } = cluster.connection;
  if (!(await reconcileObjects(config, keyspace, now(), cause))) return 'later';
  const cidr = await cluster.get(serviceCidrs, '', 'kubernetes');
  const stored = texts(at(cidr, 'spec', 'cidrs'));
  await repairService(cluster, kubernetesService(config, stored.join() || config.serviceClusterIPRange), cause);
  if (cause === 'edit') return 'done';
  await removeUnservedVersions(cluster);
  const configured = serviceRanges(config.serviceClusterIPRange);
  if (cidr === undefined || isDeleting(cidr) || deepEqual(stored, configured)) return 'done';
  await warn(cluster, cidr, {
    component: 'kubernetes-service-cidr-controller',
    reason: 'KubernetesDefaultServiceCIDRInconsistent',
    message: `The default ServiceCIDR [${stored.join(' ')}] does not match the controller flag configurations [${configured.join(' ')}]`,
  });
  return 'done';
}

/** An edited Service stays as it is until the next start, and keeps its address for good. */
async function repairService(cluster: Cluster, wanted: KubeObject, cause: Cause): Promise<void> {
  const current = await cluster.get(services, 'default', 'kubernetes');
  const { ports, type } = mapOf(wanted.spec);
  const spec = { ...mapOf(current?.spec), ports, type };
  try {
    if (current === undefined) await cluster.api.create(pathOf(services, 'default'), wanted);
    else if (cause !== 'edit' && !deepEqual(spec, current.spec))
      await cluster.api.update(pathTo(services, current), { ...current, spec });
  } catch (error) {
    // Another Service has the address or port. Retrying would keep the cluster awake.
    if (!(error instanceof ApiError) || error.code !== 422) throw error;
    const component = 'kubernetes-service-controller';
    await warn(cluster, current ?? wanted, { component, reason: 'FailedToUpdateService', message: error.message });
  }
}

async function removeUnservedVersions(cluster: Cluster): Promise<void> {
  const served = bootstrapTable(cluster.connection.config).apiservices.map(({ metadata }) => metadata.name);
  const selector = { labels: [{ op: 'in' as const, key: AUTOMANAGED, values: ['onstart'] }], fields: [] };
  await cluster.each(apiServices, { selector }, async (apiService) => {
    if (!served.includes(apiService.metadata.name!)) await cluster.delete(apiServices, apiService);
  });
}
