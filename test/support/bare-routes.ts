/** The Gateway API's CRDs without their schemas, which install quickly, and objects for them. */
import type { JsonObject } from '../../src/machinery/api/object.ts';
import { GATEWAY_GROUP, GATEWAY_RESOURCES } from '../../src/machinery/meta/gateway.ts';

export const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const KINDS = ['GatewayClass', 'Gateway', 'HTTPRoute', 'ReferenceGrant'];
const ANY = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

/** A CRD that validates nothing and has no defaults. */
export const looseDefinition = (
  group: string,
  kind: string,
  plural: string,
  schema: JsonObject = ANY,
  scope = 'Namespaced',
) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${plural}.${group}`, annotations: { 'api-approved.kubernetes.io': 'unapproved, a test' } },
  spec: {
    group,
    scope,
    names: { kind, plural },
    versions: [
      { name: 'v1', served: true, storage: true, subresources: { status: {} }, schema: { openAPIV3Schema: schema } },
    ],
  },
});

export const BARE_DEFINITIONS: JsonObject[] = GATEWAY_RESOURCES.map((plural, i) =>
  looseDefinition(GATEWAY_GROUP, KINDS[i]!, plural, ANY, i === 0 ? 'Cluster' : 'Namespaced'),
);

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
