/** Whether a cluster serves Ingresses and HTTPRoutes, under which names, the links that open a private one, and probes. */

import * as v from 'valibot';
import type { KubeObject } from '../../machinery/api/object.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { GATEWAY_GROUP } from '../../machinery/meta/gateway.ts';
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
  SERVED_KINDS,
  type ServedKind,
} from '../../machinery/meta/ingress.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../machinery/meta/names.ts';
import type { Probe, Probes } from '../../machinery/meta/probes.ts';
import { badRequest, conflict, forbidden, notFound } from '../../machinery/status/status.ts';
import { builtinRow, lookUp } from '../admission/lookup.ts';
import { mayDoAny, requireAny } from '../admission/permission.ts';
import { servedDomain, servedLabelOf, whyNotServed } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import type { RequestContext } from '../context/context.ts';
import { readJson, respondJson } from '../context/json-body.ts';
import type { Name } from '../ingress/gateway/review-source.ts';
import { signLink } from '../ingress/links.ts';
import { planIngress } from '../ingress/plan.ts';
import { entryPathsOf } from '../ingress/rules.ts';
import type { AppDeps, PathHandler } from './deps.ts';
import { lookUpServed, probeRoute, RESOURCES, reviewServed } from './http-routes.ts';
import { noteOutcome } from './probe-outcomes.ts';

export { serveRouteReport } from './http-routes.ts';

const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const classes = builtinRow('networking.k8s.io/v1', 'ingressclasses');
const namespaces = builtinRow('v1', 'namespaces');
const PROXY = { verb: 'create', resource: 'services', subresource: 'proxy' };
const KINDS = 'must be Ingress, HTTPRoute or Gateway';

const subjectOf = (kind: ServedKind): { group: string; name: string } =>
  kind === 'Ingress'
    ? { group: ingresses.group, name: ingresses.resource }
    : { group: GATEWAY_GROUP, name: RESOURCES[kind] };

const objectName = v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9.-]{0,252}$/, 'must be the name of an object'));
const LIFETIME = `must be an integer from 1 to ${MAX_LINK_SECONDS} (30 days)`;
const schema = v.strictObject({
  kind: v.optional(v.picklist(SERVED_KINDS, KINDS), 'Ingress'),
  namespace: objectName,
  name: objectName,
  expirationSeconds: v.optional(
    v.pipe(v.number(LIFETIME), v.integer(LIFETIME), v.minValue(1, LIFETIME), v.maxValue(MAX_LINK_SECONDS, LIFETIME)),
    DEFAULT_LINK_SECONDS,
  ),
});

export const serveIngressState: PathHandler = async (_ctx, _policy, { config }) =>
  respondJson({ mode: config.ingress, whyNotServed: whyNotServed(config) } satisfies IngressState);

/** The object that the query names, which the caller must be allowed to get. `what`: for the error. */
async function readableIn(
  ctx: RequestContext,
  what: string,
  hosts: string[] = [],
): Promise<{ kind: ServedKind; namespace: string; name: string }> {
  const query = ctx.url.searchParams;
  const [namespace, name] = [query.get('namespace') ?? '', query.get('name') ?? ''];
  const kind = SERVED_KINDS.find((one) => one === (query.get('kind') ?? 'Ingress'));
  if (kind === undefined) throw badRequest(`kind: ${KINDS}`);
  const [fault] = [
    ...dnsLabelErrors(namespace).map((one) => `namespace: ${one}`),
    ...dnsSubdomainErrors(name).map((one) => `name: ${one}`),
    ...hosts
      .flatMap((host) => (host ? dnsSubdomainErrors(host.replace(/^\*\./, '')) : []))
      .map((one) => `host: ${one}`),
  ];
  if (fault !== undefined) throw badRequest(fault);
  const subject = subjectOf(kind);
  await requireAny(ctx, [{ verb: 'get', group: subject.group, resource: subject.name, namespace, name }], () =>
    forbidden(subject, name, `its ${what} require the verb "get" on "${subject.name}" in the namespace "${namespace}"`),
  );
  return { kind, namespace, name };
}

async function hasEdgeClass(ctx: RequestContext, ingress: KubeObject): Promise<boolean> {
  const className = ingressClassOf(ingress);
  return isEdgeClass(className, await lookUp(ctx, classes, '', className));
}

const find = (
  ctx: RequestContext,
  kind: ServedKind,
  namespace: string,
  name: string,
): Promise<KubeObject | undefined> =>
  kind === 'Ingress' ? lookUp(ctx, ingresses, namespace, name) : lookUpServed(ctx, kind, namespace, name);

async function probeIngress(ctx: RequestContext, deps: AppDeps, ingress: KubeObject): Promise<Probe[]> {
  const edge = (await hasEdgeClass(ctx, ingress)) ? await deps.edge?.() : undefined;
  return (await edge?.probe(ingress, ctx.request.signal)) ?? [];
}

export const serveIngressProbes: PathHandler = async (ctx, _policy, deps) => {
  const { kind, namespace, name } = await readableIn(ctx, 'probes');
  if (kind === 'Gateway') throw badRequest('kind: a Gateway has no backends. Probe its HTTPRoutes');
  const object = await find(ctx, kind, namespace, name);
  if (object === undefined) throw notFound(subjectOf(kind), name);
  const probes = await (kind === 'Ingress' ? probeIngress : probeRoute)(ctx, deps, object);
  await noteOutcome(ctx, deps, `${kind}/${namespace}/${name}`, probes);
  return respondJson({ probes } satisfies Probes);
};

/** The names that an HTTPRoute or Gateway is served under. Throws 409 if it has none. */
async function servedNames(ctx: RequestContext, kind: ServedKind, object: KubeObject): Promise<Name[]> {
  const { names, problems } = await reviewServed(ctx, object);
  const cause = problems[0]?.message ?? 'it belongs to another controller, or only redirects to HTTPS';
  if (names.length === 0) throw conflict(subjectOf(kind), object.metadata.name!, `it has no URL: ${cause}`);
  return names;
}

export const serveIngressNames: PathHandler = async (ctx, _policy, { config }) => {
  const hosts = ctx.url.searchParams.getAll('host');
  const { kind, namespace, name } = await readableIn(ctx, 'names', hosts);
  const domain = servedDomain(config);
  if (domain === undefined) throw conflict(subjectOf(kind), name, whyNotServed(config)!);
  const found = await find(ctx, kind, namespace, name);
  const object = found ?? { kind, metadata: { namespace, name } };
  const asked = hosts.length > 0 ? hosts : ruleHostsOf(kind === 'Ingress' ? object : { metadata: {} });
  const derived = asked.map((host) => ({ host, label: servedLabelOf(originalUidOf(config), object, host) }));
  const served = kind === 'Ingress' || found === undefined ? [] : await servedNames(ctx, kind, found);
  // A route's names are those of its Gateway, which has none for a host that no route has.
  const labelled = ({ host, label }: (typeof derived)[number]): typeof derived => {
    const own = served.filter((one) => one.host === host);
    if (own.length > 0 || kind !== 'HTTPRoute' || served.every(({ owner }) => !owner.startsWith('gateway/')))
      return own.length > 0 ? own : [{ host, label }];
    throw conflict(subjectOf(kind), name, `it is not served under the host "${host}". Ask for its Gateway's name`);
  };
  const names = (hosts.length === 0 && served.length > 0 ? served : derived.flatMap(labelled)).map(
    ({ host, label }) => {
      const { hostname, origin } = new URL(`https://${label}.${domain}`);
      return { host, hostname, origin };
    },
  );
  return respondJson({ ...(kind !== 'Ingress' && { kind }), names } satisfies IngressNames);
};

type Linked = Omit<Name, 'url'>;

async function ingressLinks(ctx: RequestContext, ingress: KubeObject): Promise<Linked[]> {
  const { namespace: home = '', name: owner = '' } = ingress.metadata;
  if (!(await hasEdgeClass(ctx, ingress)))
    throw conflict(subjectOf('Ingress'), owner, `it is not of the class "${INGRESS_CLASS}"`);
  const entryPathOf = entryPathsOf(planIngress(ingress, new Map()));
  return ruleHostsOf(ingress).map((host) => {
    const label = servedLabelOf(originalUidOf(ctx.config), ingress, host);
    return { host, label, path: entryPathOf(host), home, owner, isShared: false };
  });
}

/** The names of a Gateway that admits other namespaces can lead to the Services of any. */
async function permittedLinks(ctx: RequestContext, kind: ServedKind, object: KubeObject): Promise<Linked[]> {
  const names = await servedNames(ctx, kind, object);
  const isWide = names.some(({ isShared }) => isShared) && (await mayDoAny(ctx, [{ ...PROXY, namespace: '' }]));
  const permitted = names.filter(({ isShared }) => isWide || !isShared);
  if (permitted.length > 0) return permitted;
  const reason =
    'its Gateway admits other namespaces, so a link requires the verb "create" on "services/proxy" in all namespaces';
  throw forbidden(subjectOf(kind), object.metadata.name!, reason);
}

/** A link allows every method on the Services behind it, so it takes the right to do that through the Service proxy. */
export const serveIngressLinks: PathHandler = async (ctx, policy, { config }) => {
  const { kind, namespace, name, expirationSeconds } = await readJson(ctx.request, schema);
  const subject = subjectOf(kind);
  await policy.confirm();
  await requireAny(ctx, [{ ...PROXY, namespace }], () =>
    forbidden(subject, name, `a link requires the verb "create" on "services/proxy" in the namespace "${namespace}"`),
  );
  const object = await find(ctx, kind, namespace, name);
  if (object === undefined) throw notFound(subject, name);
  if (servedDomain(config) === undefined) throw conflict(subject, name, whyNotServed(config)!);
  const names = kind === 'Ingress' ? await ingressLinks(ctx, object) : await permittedLinks(ctx, kind, object);
  const { issued } = policy;
  const ends = Math.min(
    ctx.now().getTime() + 1000 * expirationSeconds,
    issued ? Date.parse(issued.expiresAt) : Infinity,
  );
  const expiresAt = new Date(1000 * Math.ceil(ends / 1000));
  const uids = new Map<string, string | undefined>();
  for (const { home } of names)
    if (!uids.has(home)) uids.set(home, (await lookUp(ctx, namespaces, '', home))?.metadata.uid);
  const links = names.map(async ({ host, label, path, home, owner, isShared }) => {
    const claims = { ingress: owner, namespace: uids.get(home), credential: issued?.id, wide: isShared || undefined };
    const token = await signLink(config, label, claims, expiresAt);
    return { host, url: new URL(`https://${label}.${config.ingressDomain}${path}?${LINK_PARAMETER}=${token}`).href };
  });
  const body: IngressLinks = {
    links: await Promise.all(links),
    expiresAt: formatTime(expiresAt),
  };
  return respondJson(body, 201);
};
