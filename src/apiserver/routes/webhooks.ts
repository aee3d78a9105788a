/** The webhooks that name a Service, and whether each responds. */
import type { ClientConfig } from '../../machinery/api/client-config.ts';
import type { Probe, Probes, ServiceWebhook, ServiceWebhooks } from '../../machinery/meta/probes.ts';
import { badRequest, forbidden, notFound } from '../../machinery/status/status.ts';
import { mayDoAny, requireAny } from '../admission/permission.ts';
import { webhooksOf } from '../admission/webhooks/webhook.ts';
import type { RequestContext } from '../context/context.ts';
import { probeHook } from '../context/hook.ts';
import { respondJson } from '../context/json-body.ts';
import { PROBE_AGENT, PROBE_MS } from '../ingress/probes.ts';
import type { Credentials } from '../outbound/connection.ts';
import { credentialsFor } from '../outbound/credentials.ts';
import { viaOf } from '../outbound/service.ts';
import type { PathHandler } from './deps.ts';
import { noteOutcome } from './probe-outcomes.ts';

interface Hook extends Pick<ServiceWebhook, 'name' | 'webhook'> {
  client: ClientConfig;
  timeoutSeconds?: number;
  credentials?: Credentials | undefined;
}

interface Source {
  kind: ServiceWebhook['kind'];
  group: string;
  resource: string;
  hooks(ctx: RequestContext): Hook[];
}

const admissionSource = (type: 'Validating' | 'Mutating', part: 'validating' | 'mutating'): Source => ({
  kind: `${type}WebhookConfiguration`,
  group: 'admissionregistration.k8s.io',
  resource: `${part}webhookconfigurations`,
  hooks: ({ policy, config }) =>
    webhooksOf(policy.bundle.admission.webhooks[part]).map(({ configuration, name, client, timeoutSeconds }) => ({
      name: configuration,
      webhook: name,
      client,
      timeoutSeconds,
      credentials: client.service && credentialsFor(config.admission[`${type}AdmissionWebhook`].credentials, client),
    })),
});

function conversionHooks({ policy }: RequestContext): Hook[] {
  const hooks = new Map<string, Hook>();
  for (const { group, resource, custom } of policy.bundle.resources.values().flatMap((version) => version.values())) {
    const name = `${resource}.${group}`;
    if (custom?.conversion) hooks.set(name, { name, webhook: '', client: custom.conversion.client });
  }
  return [...hooks.values()];
}

const SOURCES: readonly Source[] = [
  admissionSource('Validating', 'validating'),
  admissionSource('Mutating', 'mutating'),
  {
    kind: 'CustomResourceDefinition',
    group: 'apiextensions.k8s.io',
    resource: 'customresourcedefinitions',
    hooks: conversionHooks,
  },
];

/** Undefined for a URL, and for a Service that a fixed route serves. */
function serviceOf({ config }: RequestContext, { client }: Hook): ServiceWebhook['service'] | undefined {
  if (client.service === undefined || viaOf(client.service, config.serviceRoutes).via === undefined) return undefined;
  const { namespace, name, port } = client.service;
  return { namespace, name, port };
}

export const serveWebhooks: PathHandler = async (ctx) => {
  const webhooks: ServiceWebhook[] = [];
  for (const { kind, group, resource, hooks } of SOURCES) {
    if (!(await mayDoAny(ctx, [{ verb: 'list', group, resource }]))) continue;
    for (const hook of hooks(ctx)) {
      const service = serviceOf(ctx, hook);
      if (service !== undefined) webhooks.push({ kind, name: hook.name, webhook: hook.webhook, service });
    }
  }
  return respondJson({ webhooks } satisfies ServiceWebhooks);
};

async function probesOf(ctx: RequestContext, hook: Hook): Promise<Probe[]> {
  const service = serviceOf(ctx, hook);
  if (service === undefined) return [];
  const seconds = Math.min(hook.timeoutSeconds ?? Infinity, PROBE_MS / 1000);
  const outcome = await probeHook(ctx, hook.client, PROBE_AGENT, seconds, hook.credentials);
  return outcome === undefined ? [] : [{ service: service.name, ...outcome }];
}

export const serveWebhookProbes: PathHandler = async (ctx, _policy, deps) => {
  const [kind, name, webhook] = ['kind', 'name', 'webhook'].map((key) => ctx.url.searchParams.get(key) ?? '');
  const source = SOURCES.find((one) => one.kind === kind);
  if (source === undefined) throw badRequest(`kind: must be one of ${SOURCES.map((one) => one.kind).join(', ')}`);
  if (!name) throw badRequest('name: must be the name of an object');
  const { group, resource } = source;
  await requireAny(ctx, [{ verb: 'get', group, resource, name }], () =>
    forbidden({ group, name: resource }, name, `a probe requires the verb "get" on "${resource}"`),
  );
  const hook = source.hooks(ctx).find((one) => one.name === name && one.webhook === webhook);
  if (hook === undefined) throw notFound({ group: '', name: 'webhook' }, webhook ? `${name}/${webhook}` : name);
  const probes = await probesOf(ctx, hook);
  await noteOutcome(ctx, deps, `${kind}/${name}/${webhook}`, probes);
  return respondJson({ probes } satisfies Probes);
};
