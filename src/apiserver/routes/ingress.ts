/** Whether a cluster serves Ingresses, under which names, the links that open a private one, and probes. */

import * as v from 'valibot';
import type { KubeObject } from '../../machinery/api/object.ts';
import { formatTime } from '../../machinery/api/time.ts';
import {
  DEFAULT_LINK_SECONDS,
  INGRESS_CLASS,
  type IngressLinks,
  type IngressNames,
  type IngressState,
  ingressClassOf,
  isEdgeClass,
  LINK_PARAMETER,
  MAX_LINK_SECONDS,
  ruleHostsOf,
} from '../../machinery/meta/ingress.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../machinery/meta/names.ts';
import type { Probes } from '../../machinery/meta/probes.ts';
import { badRequest, conflict, forbidden, notFound } from '../../machinery/status/status.ts';
import { builtinRow, lookUp } from '../admission/lookup.ts';
import { requireAny } from '../admission/permission.ts';
import { servedDomain, servedLabelOf, whyNotServed } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import type { RequestContext } from '../context/context.ts';
import { readJson, respondJson } from '../context/json-body.ts';
import { signLink } from '../ingress/links.ts';
import { planIngress } from '../ingress/plan.ts';
import { entryPathsOf } from '../ingress/rules.ts';
import type { PathHandler } from './deps.ts';
import { noteOutcome } from './probe-outcomes.ts';

const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const classes = builtinRow('networking.k8s.io/v1', 'ingressclasses');
const namespaces = builtinRow('v1', 'namespaces');
const SUBJECT = { group: 'networking.k8s.io', name: 'ingresses' };

const objectName = v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9.-]{0,252}$/, 'must be the name of an object'));
const LIFETIME = `must be an integer from 1 to ${MAX_LINK_SECONDS} (30 days)`;
const schema = v.strictObject({
  namespace: objectName,
  name: objectName,
  expirationSeconds: v.optional(
    v.pipe(v.number(LIFETIME), v.integer(LIFETIME), v.minValue(1, LIFETIME), v.maxValue(MAX_LINK_SECONDS, LIFETIME)),
    DEFAULT_LINK_SECONDS,
  ),
});

export const serveIngressState: PathHandler = async (_ctx, _policy, { config }) =>
  respondJson({ mode: config.ingress, whyNotServed: whyNotServed(config) } satisfies IngressState);

/** The Ingress that the query names, which the caller must be allowed to get. `what`: for the error. */
async function readableIn(
  ctx: RequestContext,
  what: string,
  hosts: string[] = [],
): Promise<{ namespace: string; name: string }> {
  const query = ctx.url.searchParams;
  const [namespace, name] = [query.get('namespace') ?? '', query.get('name') ?? ''];
  const [fault] = [
    ...dnsLabelErrors(namespace).map((one) => `namespace: ${one}`),
    ...dnsSubdomainErrors(name).map((one) => `name: ${one}`),
    ...hosts
      .flatMap((host) => (host ? dnsSubdomainErrors(host.replace(/^\*\./, '')) : []))
      .map((one) => `host: ${one}`),
  ];
  if (fault !== undefined) throw badRequest(fault);
  await requireAny(ctx, [{ verb: 'get', group: SUBJECT.group, resource: SUBJECT.name, namespace, name }], () =>
    forbidden(SUBJECT, name, `its ${what} require the verb "get" on "ingresses" in the namespace "${namespace}"`),
  );
  return { namespace, name };
}

async function hasEdgeClass(ctx: RequestContext, ingress: KubeObject): Promise<boolean> {
  const className = ingressClassOf(ingress);
  return isEdgeClass(className, await lookUp(ctx, classes, '', className));
}

export const serveIngressProbes: PathHandler = async (ctx, _policy, deps) => {
  const { namespace, name } = await readableIn(ctx, 'probes');
  const ingress = await lookUp(ctx, ingresses, namespace, name);
  if (ingress === undefined) throw notFound(SUBJECT, name);
  const edge = (await hasEdgeClass(ctx, ingress)) ? await deps.edge?.() : undefined;
  const probes = (await edge?.probe(ingress, ctx.request.signal)) ?? [];
  await noteOutcome(ctx, deps, `Ingress/${namespace}/${name}`, probes);
  return respondJson({ probes } satisfies Probes);
};

export const serveIngressNames: PathHandler = async (ctx, _policy, { config }) => {
  const hosts = ctx.url.searchParams.getAll('host');
  const { namespace, name } = await readableIn(ctx, 'names', hosts);
  const domain = servedDomain(config);
  if (domain === undefined) throw conflict(SUBJECT, name, whyNotServed(config)!);
  const ingress = (await lookUp(ctx, ingresses, namespace, name)) ?? { metadata: { namespace, name } };
  const names = (hosts.length > 0 ? hosts : ruleHostsOf(ingress)).map((host) => {
    const { hostname, origin } = new URL(`https://${servedLabelOf(originalUidOf(config), ingress, host)}.${domain}`);
    return { host, hostname, origin };
  });
  return respondJson({ names } satisfies IngressNames);
};

/** A link allows every method on the Services behind it, so it takes the right to do that through the Service proxy. */
export const serveIngressLinks: PathHandler = async (ctx, policy, { config }) => {
  const { namespace, name, expirationSeconds } = await readJson(ctx.request, schema);
  await policy.confirm();
  await requireAny(ctx, [{ verb: 'create', resource: 'services', subresource: 'proxy', namespace }], () =>
    forbidden(SUBJECT, name, `a link requires the verb "create" on "services/proxy" in the namespace "${namespace}"`),
  );
  const ingress = await lookUp(ctx, ingresses, namespace, name);
  if (ingress === undefined) throw notFound(SUBJECT, name);
  if (servedDomain(config) === undefined) throw conflict(SUBJECT, name, whyNotServed(config)!);
  if (!(await hasEdgeClass(ctx, ingress))) throw conflict(SUBJECT, name, `it is not of the class "${INGRESS_CLASS}"`);
  const { issued } = policy;
  const ends = Math.min(
    ctx.now().getTime() + 1000 * expirationSeconds,
    issued ? Date.parse(issued.expiresAt) : Infinity,
  );
  const expiresAt = new Date(1000 * Math.ceil(ends / 1000));
  const uid = (await lookUp(ctx, namespaces, '', namespace))?.metadata.uid;
  const claims = { ingress: name, namespace: uid, credential: issued?.id };
  const entryPathOf = entryPathsOf(planIngress(ingress, new Map()));
  const links = ruleHostsOf(ingress).map(async (host) => {
    const label = servedLabelOf(originalUidOf(config), ingress, host);
    const address = `https://${label}.${config.ingressDomain}${entryPathOf(host)}`;
    return {
      host,
      url: new URL(`${address}?${LINK_PARAMETER}=${await signLink(config, label, claims, expiresAt)}`).href,
    };
  });
  const body: IngressLinks = {
    links: await Promise.all(links),
    expiresAt: formatTime(expiresAt),
  };
  return respondJson(body, 201);
};
