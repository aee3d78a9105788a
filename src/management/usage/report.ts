/** `clusters/-/usage`: a month's usage. It reads only the ledger, so it wakes no cluster. */

import type { RequestContext } from '../../apiserver/context/context.ts';
import { respondJson } from '../../apiserver/context/json-body.ts';
import { gigabyteMonths, priceUsage } from '../../apiserver/metrics/cost.ts';
import { CLUSTER_RESOURCE } from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { ALL_CLUSTERS, type ClusterUsage, type UsageList } from '../../apiserver/tenants/usage.ts';
import { badRequest, forbidden, methodNotSupported, serviceUnavailable } from '../../machinery/status/status.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import {
  type LedgerEntry,
  ledgerClient,
  MONTH,
  monthOf,
  monthStart,
  RETAINED_MONTHS,
} from '../../protocol/services/usage.ts';

const MAX_PARAMETER_LENGTH = 2_048;

export async function serveUsage(ctx: RequestContext, deployment: Deployment, ownOnly: boolean): Promise<Response> {
  const { info, url, user } = ctx;
  if (info.verb !== 'get') throw methodNotSupported({ ...CLUSTER_RESOURCE, name: 'clusters/usage' }, info.verb);
  const parameter = (name: string): string | undefined => {
    const value = url.searchParams.get(name) ?? undefined;
    if (value === '' || (value?.length ?? 0) > MAX_PARAMETER_LENGTH)
      throw badRequest(`${name} must have 1 to ${MAX_PARAMETER_LENGTH} characters`);
    return value;
  };
  const month = checkedMonth(parameter('month'), deployment.now().getTime());
  const [owner = ownOnly ? user.name : undefined, after] = [parameter('owner'), parameter('continue')];
  if (ownOnly && owner !== user.name)
    throw forbidden(CLUSTER_RESOURCE, ALL_CLUSTERS, `User ${JSON.stringify(user.name)} can see only their own usage`);
  const page = await ledgerClient(deployment.env)
    ?.query({ month, owner, after })
    .catch((error: unknown) => void logPlatformError('reading the usage ledger', error));
  if (page === undefined) throw serviceUnavailable('the Telemetry object that holds the usage could not be reached');
  return respondJson({ month, items: page.entries.map(usageOf), continue: page.after } satisfies UsageList);
}

function checkedMonth(month: string | undefined, now: number): string {
  const [first, current] = [monthOf(monthStart(now, 1 - RETAINED_MONTHS)), monthOf(now)];
  if (month === undefined || (MONTH.test(month) && month >= first && month <= current)) return month ?? current;
  throw badRequest(
    `month must be from ${first} to ${current}, as YYYY-MM: usage is kept for ${RETAINED_MONTHS} months`,
  );
}

const usageOf = ({ totals, ...cluster }: LedgerEntry): ClusterUsage => ({
  ...cluster,
  requests: totals.requests,
  writes: totals.writes,
  storageGigabyteMonths: gigabyteMonths(totals.storedByteSeconds),
  snapshotGigabyteMonths: gigabyteMonths(totals.snapshotByteSeconds),
  transferredBytes: totals.transferredBytes ?? 0,
  transferredRecords: totals.transferredRecords ?? 0,
  dollars: priceUsage(totals),
});
