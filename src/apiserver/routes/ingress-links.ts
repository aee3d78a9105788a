/** Creates the links that open a private Ingress. */

import * as v from 'valibot';
import { formatTime } from '../../machinery/api/time.ts';
import {
  DEFAULT_LINK_SECONDS,
  INGRESS_CLASS,
  type IngressLinks,
  ingressClassOf,
  MAX_LINK_SECONDS,
  ruleHostsOf,
} from '../../machinery/meta/ingress.ts';
import { conflict, forbidden, notFound } from '../../machinery/status/status.ts';
import { builtinRow, lookUp } from '../admission/lookup.ts';
import { requireAny } from '../admission/permission.ts';
import type { Config } from '../config/index.ts';
import { isEdgeClass, labelOf, servedDomain } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { readJson, respondJson } from '../context/json-body.ts';
import { linkUrl } from '../ingress/links.ts';
import type { PathHandler } from './deps.ts';

const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const classes = builtinRow('networking.k8s.io/v1', 'ingressclasses');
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

function whyNotServed({ ingress, offline }: Config): string {
  if (ingress === 'off') return 'the cluster serves no Ingresses: give it --ingress private';
  return offline
    ? 'the cluster is offline'
    : 'the deployment has no ingress domain: see "gunwale deploy --ingress-domain"';
}

/** A link allows every method on the Services behind it, so it takes the right to do that through the Service proxy. */
export const serveIngressLinks: PathHandler = async (ctx, policy, { config }) => {
  const { namespace, name, expirationSeconds } = await readJson(ctx.request, schema);
  await policy.confirm();
  await requireAny(ctx, [{ verb: 'create', resource: 'services', subresource: 'proxy', namespace }], () =>
    forbidden(SUBJECT, name, `a link requires the verb "create" on "services/proxy" in the namespace "${namespace}"`),
  );
  const ingress = await lookUp(ctx, ingresses, namespace, name);
  if (ingress === undefined) throw notFound(SUBJECT, name);
  if (servedDomain(config) === undefined) throw conflict(SUBJECT, name, whyNotServed(config));
  const className = ingressClassOf(ingress);
  if (!isEdgeClass(className, await lookUp(ctx, classes, '', className)))
    throw conflict(SUBJECT, name, `it is not of the class "${INGRESS_CLASS}"`);
  const { issued } = policy;
  const ends = Math.min(
    ctx.now().getTime() + 1000 * expirationSeconds,
    issued ? Date.parse(issued.expiresAt) : Infinity,
  );
  const expiresAt = new Date(1000 * Math.ceil(ends / 1000));
  const links = ruleHostsOf(ingress).map(async (host) => ({
    host,
    url: await linkUrl(config, labelOf(originalUidOf(config), ingress, host), expiresAt, issued?.id),
  }));
  const body: IngressLinks = {
    links: await Promise.all(links),
    expiresAt: formatTime(expiresAt),
  };
  return respondJson(body, 201);
};
