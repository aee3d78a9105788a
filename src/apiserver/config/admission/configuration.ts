import * as v from 'valibot';
import { connectionSchema, credentialsSchema } from '../../outbound/connection.ts';
import { dictionary } from '../fields/dictionary.ts';
import { isLevel, type Level, parseVersion, type Version } from './pod-security.ts';

/** Configuration of the plugins that take one, in upstream's formats, by the plugin's name. */

const names = v.optional(v.array(v.string()), []);

const level = v.optional(
  v.pipe(
    v.string(),
    v.check(isLevel, 'must be one of privileged, baseline, restricted'),
    v.transform((text) => text as Level),
  ),
  'privileged',
);
const version = v.optional(
  v.pipe(
    v.string(),
    v.check((text) => parseVersion(text) !== undefined, 'must be "latest" or "v1.x"'),
    v.transform((text): Version => parseVersion(text) ?? 'latest'),
  ),
  'latest',
);

const demands = v.pipe(
  v.object({
    enforce: level,
    'enforce-version': version,
    audit: level,
    'audit-version': version,
    warn: level,
    'warn-version': version,
  }),
  v.transform((given) => ({
    enforce: { level: given.enforce, version: given['enforce-version'] },
    audit: { level: given.audit, version: given['audit-version'] },
    warn: { level: given.warn, version: given['warn-version'] },
  })),
);

/** pod-security.admission.config.k8s.io/v1 PodSecurityConfiguration. */
const podSecurity = v.object({
  defaults: v.optional(demands, {}),
  exemptions: v.optional(v.object({ usernames: names, namespaces: names, runtimeClasses: names }), {}),
});

/** eventratelimit.admission.k8s.io/v1alpha1 Configuration. */
const eventRateLimit = v.object({
  limits: v.optional(
    v.array(
      v.object({
        type: v.picklist(['Server', 'Namespace', 'User', 'SourceAndObject']),
        qps: v.pipe(v.number(), v.minValue(1)),
        burst: v.pipe(v.number(), v.minValue(1)),
        cacheSize: v.optional(v.pipe(v.number(), v.minValue(1)), 4096),
      }),
    ),
    [],
  ),
});

/** Selectors of nodes, by namespace; `clusterDefaultNodeSelector` is for those that say nothing. */
const podNodeSelector = dictionary(v.string(), v.string());

const toleration = v.object({
  key: v.exactOptional(v.string()),
  operator: v.exactOptional(v.string()),
  value: v.exactOptional(v.string()),
  effect: v.exactOptional(v.string()),
  tolerationSeconds: v.exactOptional(v.number()),
});

/** podtolerationrestriction.admission.k8s.io/v1alpha1 Configuration. */
const podTolerationRestriction = v.object({
  default: v.optional(v.array(toleration), []),
  whitelist: v.optional(v.array(toleration), []),
});

/** The backend of ImagePolicyWebhook; for how many seconds its answers are remembered (0: not at all). */
const imagePolicyWebhook = v.object({
  connection: connectionSchema,
  allowSeconds: v.optional(v.number(), 300),
  denySeconds: v.optional(v.number(), 30),
  retryMilliseconds: v.optional(v.number(), 500),
  /** Whether images may run while there is no answer. */
  defaultAllow: v.optional(v.boolean(), false),
});

/** apiserver.config.k8s.io/v1 ResourceQuotaConfiguration: what may be used only where a quota counts it. */
const resourceQuota = v.object({
  limitedResources: v.optional(
    v.array(
      v.object({
        apiGroup: v.optional(v.string(), ''),
        resource: v.pipe(v.string(), v.minLength(1)),
        matchContains: names,
        matchScopes: v.optional(
          v.array(v.object({ scopeName: v.string(), operator: v.optional(v.string(), 'Exists'), values: names })),
          [],
        ),
      }),
    ),
    [],
  ),
});

/** What webhooks are shown by host and port, or by the last parts of their name after `*.`; `*` is for all others. */
const webhookCredentials = v.object({ credentials: v.optional(dictionary(v.string(), credentialsSchema), {}) });

export const settingsSchema = v.object({
  EventRateLimit: v.optional(eventRateLimit, {}),
  ImagePolicyWebhook: v.exactOptional(imagePolicyWebhook),
  MutatingAdmissionWebhook: v.optional(webhookCredentials, {}),
  PodNodeSelector: v.optional(podNodeSelector, {}),
  PodSecurity: v.optional(podSecurity, {}),
  PodTolerationRestriction: v.optional(podTolerationRestriction, {}),
  ResourceQuota: v.optional(resourceQuota, {}),
  ValidatingAdmissionWebhook: v.optional(webhookCredentials, {}),
});

/** The settings of a cluster. */
export type Settings = v.InferOutput<typeof settingsSchema>;

/** What is wrong with settings for the plugins that are turned on, if something is. */
export const settingsFault = (settings: Pick<Settings, 'ImagePolicyWebhook'>, enable: readonly string[]) =>
  enable.includes('ImagePolicyWebhook') && settings.ImagePolicyWebhook === undefined
    ? 'ImagePolicyWebhook needs a configuration'
    : undefined;
