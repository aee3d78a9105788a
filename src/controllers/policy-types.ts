import { type Served, typeWarnings } from '../apiserver/admission/policies/type-checking.ts';
import { type ApiSettings, servedApis } from '../apiserver/config/served-apis.ts';
import { resolvedSchema } from '../apiserver/discovery/openapi/resolved.ts';
import { withGates } from '../machinery/api/features.ts';
import { at, int } from '../machinery/api/fields.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { spend } from '../util/work-meter.ts';
import type { ControllerClient } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import type { Outcome } from './runtime/outcome.ts';

const PATH = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies';
const MANAGER = 'validatingadmissionpolicy-status-controller';

function served(config: ApiSettings, custom: readonly Resource[]): Served {
  const rows = [...[...servedApis(config).values()].flatMap((resources) => [...resources.values()]), ...custom];
  const names = rows.flatMap((row) => [...new Set([row.resource, row.singular])].map((name) => ({ name, row })));
  const byName = Map.groupBy(names, ({ name }) => name);
  const named = (name: string): Resource[] => {
    const found = byName.get(name) ?? [];
    spend(10 * found.length);
    return found.map(({ row }) => row);
  };
  return {
    kindsOf: (group, version, name) =>
      named(name)
        .filter((row) => row.version === version && (group === '' || row.group === group))
        .map((row) => ({ group: row.group, version: row.version, kind: row.kind })),
    schemaOf: (kind) => resolvedSchema(kind, custom, config.kubernetesVersion),
  };
}

/** Policy type checking: says in the status of a ValidatingAdmissionPolicy what the schemas tell against it. */
export async function checkPolicyTypes(cluster: ControllerClient, name: string): Promise<Outcome> {
  const { api, connection } = cluster;
  const path = `${PATH}/${encodeURIComponent(name)}`;
  const policy = await unlessMissing(api.get(path));
  if (policy === undefined) return 'done';
  const { generation } = policy.metadata;
  if (int(generation) <= int(at(policy.status, 'observedGeneration'))) return 'done';
  const suffix = String((cluster.now % 1000) * 1_000_000);
  const types = served(connection.config, await connection.customResources());
  const expressionWarnings = await cluster.meter.measure(() =>
    withGates(connection.config, () => typeWarnings(policy, types, suffix)),
  );
  await unlessMissing(
    api.apply(`${path}/status?fieldManager=${MANAGER}&force=true`, {
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'ValidatingAdmissionPolicy',
      metadata: { name },
      status: {
        observedGeneration: generation!,
        typeChecking: expressionWarnings.length === 0 ? {} : { expressionWarnings },
      },
    }),
  );
  return 'done';
}
