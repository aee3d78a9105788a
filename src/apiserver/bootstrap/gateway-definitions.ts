import type { KubeObject } from '../../machinery/api/object.ts';
import { GATEWAY_GROUP, GATEWAY_RESOURCES } from '../../machinery/meta/gateway.ts';

export const GATEWAY_DEFINITIONS: readonly string[] = GATEWAY_RESOURCES.map((one) => `${one}.${GATEWAY_GROUP}`);

/** The CRDs that `gatewayApi` installs, as a client would send them. The table is parsed at the first call. */
export async function gatewayDefinitions(): Promise<KubeObject[]> {
  const { default: table } = await import('#tables/gateway-api');
  return table.definitions.map(({ metadata, spec, schema }) => {
    const versions = spec.versions.map((version) => ({ ...version, schema: { openAPIV3Schema: schema } }));
    const definition = { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition', metadata };
    // Through JSON, so that the versions and the callers share nothing.
    return JSON.parse(JSON.stringify({ ...definition, spec: { ...spec, versions } })) as KubeObject;
  });
}
