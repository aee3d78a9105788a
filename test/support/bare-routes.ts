/** The Gateway API's CRDs without their schemas, which install quickly, and objects for them. */
import type { JsonObject } from '../../src/machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../src/machinery/meta/gateway.ts';

export const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';

const definition = (kind: string, plural: string, scope = 'Namespaced'): JsonObject => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${plural}.${GATEWAY_GROUP}`, annotations: { 'api-approved.kubernetes.io': 'unapproved, a test' } },
  spec: {
    group: GATEWAY_GROUP,
    scope,
    names: { kind, plural },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
      },
    ],
  },
});

export const BARE_DEFINITIONS: JsonObject[] = [
  definition('GatewayClass', 'gatewayclasses', 'Cluster'),
  definition('Gateway', 'gateways'),
  definition('ReferenceGrant', 'referencegrants'),
  definition('HTTPRoute', 'httproutes'),
];

/** The arguments of a creation: the collection's path, and the object. */
export const gatewayObject = (
  kind: string,
  name: string,
  spec: JsonObject,
  namespace = 'default',
): [string, JsonObject] => [
  `/apis/${GATEWAY_GROUP}/v1/namespaces/${namespace}/${kind.toLowerCase()}s`,
  { apiVersion: `${GATEWAY_GROUP}/v1`, kind, metadata: { name }, spec },
];

export const httpRoute = (name: string, rule: JsonObject, parent = 'gunwale'): [string, JsonObject] =>
  gatewayObject('HTTPRoute', name, { parentRefs: [{ name: parent }], rules: [rule] });

export const gateway = (name: string): [string, JsonObject] =>
  gatewayObject('Gateway', name, {
    gatewayClassName: 'gunwale',
    listeners: [{ name: 'http', protocol: 'HTTP', port: 80 }],
  });
