/** Finds the uses of APIs that a change of version removes. Their objects are still served in another version. */

import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { at, objects, texts } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { within } from '../../protocol/within.ts';
import { removedRows, type VersionChange } from './change.ts';
import { displayName } from './objects.ts';

/** The request passes the tenant's audit webhook, which must not stall a change of version. */
const METRICS_MS = 10_000;

const apiName = ({ groupVersion, resource }: Resource): string => `${groupVersion} ${resource}`;

const hasRules = ({ group }: Resource): boolean => group === 'admissionregistration.k8s.io';

export const mayNameRemovedApi = (change: VersionChange, resource: Resource): boolean =>
  removedRows(change).some((row) => hasRules(resource) || row.storage?.prefix === resource.storage?.prefix);

/** A rule with a wildcard for the version or resource does not depend on this one. */
function namesInRule(object: KubeObject, { group, version, resource }: Resource): boolean {
  const rules = [
    ...objects(object.webhooks).flatMap((webhook) => objects(webhook.rules)),
    ...['matchConstraints', 'matchResources'].flatMap((field) => objects(at(object, 'spec', field, 'resourceRules'))),
  ];
  return rules.some(
    (rule) =>
      texts(rule.apiGroups).includes(group) &&
      texts(rule.apiVersions).includes(version) &&
      texts(rule.resources).some((name) => name.split('/')[0] === resource || (name === '*' && version !== 'v1')),
  );
}

export function* usesInObject(change: VersionChange, resource: Resource, object: KubeObject): Generator<string> {
  for (const row of removedRows(change)) {
    const api = `${apiName(row)}, which ${change.to.kubernetesVersion} does not serve`;
    if (hasRules(resource) && namesInRule(object, row)) yield `${displayName(object)} has a rule for ${api}`;
    if (row.storage?.prefix !== resource.storage?.prefix) continue;
    const entry = object.metadata.managedFields?.find(({ apiVersion }) => apiVersion === row.groupVersion);
    if (entry !== undefined) yield `${displayName(object)} was written by ${JSON.stringify(entry.manager)} in ${api}`;
  }
}

async function requestCounts(tenant: Tenant): Promise<string[]> {
  const response = await tenant.api(new Request('https://loopback/metrics'));
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text.split('\n').filter((line) => line.startsWith('apiserver_request_total{') && !line.includes('code="404"'));
}

/** The APIs that go away, and whether the cluster's metrics have counted a request for each. */
export async function removedApiWarnings(change: VersionChange, tenant?: Tenant): Promise<string[]> {
  const rows = removedRows(change);
  const counts =
    rows.length > 0 && tenant !== undefined
      ? await within(METRICS_MS, requestCounts(tenant)).catch(() => undefined)
      : undefined;
  return rows.map((row) => {
    const labels = (['group', 'version', 'resource'] as const).map((name) => `${name}="${row[name]}"`);
    const isRequested = counts?.some((line) => labels.every((label) => line.includes(`,${label}`)));
    const use = counts === undefined ? '' : isRequested ? '; it has been requested' : '; no request for it was counted';
    return `${change.to.kubernetesVersion} does not serve ${apiName(row)}${use}`;
  });
}
