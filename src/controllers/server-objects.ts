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
import { ApiError } from './runtime/api-error.ts';
import { type ControllerClient, core, pathTo } from './runtime/client.ts';
import { pathOf } from './runtime/connection.ts';
import { warn } from './runtime/events.ts';
import type { Outcome } from './runtime/outcome.ts';
import { reportError, retryLater } from './runtime/write.ts';
import { serviceCidrs } from './service-cidrs.ts';

const services = core('services');
const apiServices = builtinRow('apiregistration.k8s.io/v1', 'apiservices');

export async function repairServerObjects(cluster: ControllerClient, cause: Cause): Promise<Outcome> {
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
async function repairService(cluster: ControllerClient, wanted: KubeObject, cause: Cause): Promise<void> {
  const current = await cluster.get(services, 'default', 'kubernetes');
  const { ports, type } = mapOf(wanted.spec);
  const spec = { ...mapOf(current?.spec), ports, type };
  try {
    if (current === undefined) await cluster.api.create(pathOf(services, 'default'), wanted);
    else if (cause !== 'edit' && !deepEqual(spec, current.spec))
      await cluster.api.update(pathTo(services, current), { ...current, spec });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const event = {
      component: 'kubernetes-service-controller',
      reason: 'FailedToUpdateService',
      message: error.message,
    };
    // Another Service has the address or port. Retrying would keep the cluster awake.
    if (error.invalidFields.length > 0) await warn(cluster, current ?? wanted, event);
    else await reportError(cluster, current ?? wanted, () => event, error);
  }
}

async function removeUnservedVersions(cluster: ControllerClient): Promise<void> {
  const served = bootstrapTable(cluster.connection.config).apiservices.map(({ metadata }) => metadata.name);
  const selector = { labels: [{ op: 'in' as const, key: AUTOMANAGED, values: ['onstart'] }], fields: [] };
  await cluster.each(apiServices, { selector }, async (apiService) => {
    const { name = '' } = apiService.metadata;
    if (!served.includes(name))
      await cluster.delete(apiServices, apiService).catch(retryLater(cluster, `APIService ${name}`));
  });
}
