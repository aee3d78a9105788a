/** Keeps a ServiceCIDR until every address allocated from it is released or lies in another. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { isUsable, type Range, rangesOf } from '../apiserver/registry/services/ranges.ts';
import {
  ALLOCATOR_LABEL,
  hasFinalizer,
  isDeleting,
  SERVICE_CIDR_PROTECTION,
} from '../apiserver/resources/controlled.ts';
import { at, condition } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { formatTime } from '../machinery/api/time.ts';
import { type ControllerClient, pathTo } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import { againIn, type Outcome } from './runtime/outcome.ts';
import { retryLater } from './runtime/write.ts';

export const serviceCidrs = builtinRow('networking.k8s.io/v1', 'servicecidrs');
export const ipAddresses = builtinRow('networking.k8s.io/v1', 'ipaddresses');
/** An allocation that read the range before its deletion commits within this time. */
const GRACE_MS = 10_000;
const READY = { status: 'True', reason: '', message: 'Kubernetes Service CIDR is ready' };
const IN_USE = {
  status: 'False',
  reason: 'Terminating',
  message: 'There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR',
};

/** Handles them all, since one can free another. */
export async function syncServiceCidrs(cluster: ControllerClient): Promise<Outcome> {
  const live: Range[] = [];
  const waiting: string[] = [];
  await cluster.each(serviceCidrs, {}, async (cidr) => {
    if (isDeleting(cidr)) {
      if (hasFinalizer(cidr, SERVICE_CIDR_PROTECTION)) waiting.push(cidr.metadata.name!);
      return;
    }
    live.push(...rangesOf(cidr));
    await setProtected(cluster, cidr, true);
    await setReady(cluster, cidr, READY);
  });
  let again = Infinity;
  for (const name of waiting) {
    const cidr = await cluster.get(serviceCidrs, '', name);
    if (cidr === undefined || !isDeleting(cidr)) continue;
    const left = Date.parse(cidr.metadata.deletionTimestamp!) + GRACE_MS - cluster.now;
    if (await isInUse(cluster, rangesOf(cidr), live)) await setReady(cluster, cidr, IN_USE);
    else if (left > 0) again = Math.min(again, left);
    else await setProtected(cluster, cidr, false);
  }
  return againIn(again);
}

function isInUse(cluster: ControllerClient, own: readonly Range[], others: readonly Range[]): Promise<boolean> {
  const { key, value } = ALLOCATOR_LABEL;
  return cluster.some(
    ipAddresses,
    { selector: { labels: [{ op: 'in', key, values: [value] }], fields: [] } },
    async ({ metadata }) => {
      await cluster.meter.spend(200 * (own.length + others.length));
      const holds = (range: Range): boolean => isUsable(range, metadata.name!);
      return own.some(holds) && !others.some(holds);
    },
  );
}

async function setProtected(cluster: ControllerClient, cidr: KubeObject, present: boolean): Promise<void> {
  await cluster
    .setFinalizer(serviceCidrs, cidr, SERVICE_CIDR_PROTECTION, present)
    .catch(retryLater(cluster, `ServiceCIDR ${cidr.metadata.name}`));
}

async function setReady(cluster: ControllerClient, cidr: KubeObject, wanted: JsonObject): Promise<void> {
  if (condition(at(cidr, 'status', 'conditions'), 'Ready')?.status === wanted.status) return;
  const conditions = [{ type: 'Ready', ...wanted, lastTransitionTime: formatTime(cluster.connection.now()) }];
  const { apiVersion, kind, metadata } = cidr;
  const path = `${pathTo(serviceCidrs, cidr, 'status')}?fieldManager=service-cidr-controller&force=true`;
  await unlessMissing(
    cluster.api.apply(path, { apiVersion, kind, metadata: { name: metadata.name }, status: { conditions } }),
  ).catch(retryLater(cluster, `ServiceCIDR ${metadata.name}`));
}
