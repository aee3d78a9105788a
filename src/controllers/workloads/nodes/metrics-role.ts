/** Lets the roles `view`, `edit` and `admin` read simulated metrics, as an installation of metrics-server does. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { METRICS_GROUP } from '../../../apiserver/aggregation/simulated-metrics/version.ts';
import { isServed } from '../../../apiserver/config/served-apis.ts';
import { KUBELET } from '../../../apiserver/resources/pod-warnings.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated, SIMULATED_LABEL } from '../../../machinery/meta/simulation.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { tryWrite } from '../../runtime/write.ts';

const roles = builtinRow('rbac.authorization.k8s.io/v1', 'clusterroles');
const NAME = 'gunwale:simulated-metrics-reader';
const ROLE: KubeObject = {
  apiVersion: roles.groupVersion,
  kind: roles.kind,
  metadata: {
    name: NAME,
    labels: { [SIMULATED_LABEL]: 'true', 'rbac.authorization.k8s.io/aggregate-to-view': 'true' },
  },
  rules: [{ apiGroups: [METRICS_GROUP], resources: ['pods', 'nodes'], verbs: ['get', 'list'] }],
};

export async function syncMetricsRole(cluster: ControllerClient): Promise<void> {
  const { config } = cluster.connection;
  if (!isServed(config, roles.groupVersion, roles.resource)) return;
  const current = await cluster.get(roles, '', NAME);
  if (config.simulatedMetrics && current === undefined)
    await tryWrite(cluster, ROLE, KUBELET, () => cluster.api.create(pathOf(roles, ''), structuredClone(ROLE)));
  else if (!config.simulatedMetrics && current !== undefined && isSimulated(current))
    await tryWrite(cluster, current, KUBELET, () => cluster.delete(roles, current));
}
