/** The argument of `cluster link` and `cluster hostname`: an Ingress, an HTTPRoute or a Gateway, spelled as for kubectl. */
import { UsageError } from '../../local/usage.ts';
import { GATEWAY_GROUP } from '../../machinery/meta/gateway.ts';
import { SERVED_KINDS, type ServedKind } from '../../machinery/meta/ingress.ts';

/** The plural comes first. */
const TYPES: Record<ServedKind, { group: string; names: string[] }> = {
  Ingress: { group: 'networking.k8s.io', names: ['ingresses', 'ingress', 'ing'] },
  HTTPRoute: { group: GATEWAY_GROUP, names: ['httproutes', 'httproute'] },
  Gateway: { group: GATEWAY_GROUP, names: ['gateways', 'gateway', 'gtw'] },
};

const FORMS = "an Ingress's name, httproute/NAME or gateway/NAME";
export const TOO_OLD = 'This server serves only Ingresses. HTTPRoutes and Gateways need a release after 0.4.0.';

export interface Served {
  /** Undefined for a bare name. */
  kind?: ServedKind;
  name: string;
}

/** A type is `RESOURCE[.VERSION][.GROUP]`, and the group may be cut short. */
export function parseServed(argument: string): Served {
  if (!argument.includes('/')) return { name: argument };
  const [type = '', name = '', ...rest] = argument.split('/');
  const [resource = '', ...qualifiers] = type.toLowerCase().split('.');
  const group = qualifiers.slice(/^v\d/.test(qualifiers[0] ?? '') ? 1 : 0).join('.');
  const kind = SERVED_KINDS.find((one) => TYPES[one].names.includes(resource) && TYPES[one].group.startsWith(group));
  if (kind === undefined || name === '' || rest.length > 0)
    throw new UsageError(`${JSON.stringify(argument)} must be ${FORMS}. Give its namespace with -n.`);
  return { kind, name };
}

/** A server of 0.4.0 knows no `kind`, so none is sent for an Ingress. */
export const kindParameter = (kind: ServedKind | undefined): { kind?: ServedKind } =>
  kind === undefined || kind === 'Ingress' ? {} : { kind };

export const servedPath = (kind: ServedKind, namespace: string, name: string): string =>
  `/apis/${TYPES[kind].group}/v1/namespaces/${encodeURIComponent(namespace)}/${TYPES[kind].names[0]}/${encodeURIComponent(name)}`;
