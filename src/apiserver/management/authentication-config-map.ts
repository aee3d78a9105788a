import { deepEqual } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { authenticationData } from '../bootstrap/objects.ts';
import type { Tenant } from '../tenants/tenant.ts';

const NAME = 'extension-apiserver-authentication';
const KEY = `/registry/configmaps/kube-system/${NAME}`;
const APPLY_URL = `https://gunwale/api/v1/namespaces/kube-system/configmaps/${NAME}?fieldManager=kube-apiserver&force=true`;

/** Updates the ConfigMap from which aggregated API servers read the CAs and the front proxy's settings. */
export async function publishAuthentication(tenant: Tenant): Promise<void> {
  const [config, { records }] = await Promise.all([
    tenant.config(),
    tenant.keyspace().get([KEY], { type: 'linearizable' }),
  ]);
  const data = authenticationData({ config });
  if (records[0] !== undefined && deepEqual(decodeStored(records[0]).data, data)) return;
  const body = JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: NAME }, data });
  const headers = { 'content-type': 'application/apply-patch+yaml' };
  const response = await tenant.api(new Request(APPLY_URL, { method: 'PATCH', headers, body }));
  const { message } = (await response.json()) as { message?: string };
  if (!response.ok) throw new Error(`ConfigMap ${NAME} was not updated: ${message}`);
}
