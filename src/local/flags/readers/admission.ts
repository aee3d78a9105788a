import { dirname, resolve } from 'node:path';
import * as v from 'valibot';
import { type Settings, settingsFault, settingsSchema } from '../../../apiserver/config/admission/configuration.ts';
import { order } from '../../../apiserver/config/admission/order.ts';
import { parseLenientFile } from '../../../apiserver/config/text.ts';
import { readGiven, warn } from '../../files/files.ts';
import { connectionOf, credentialsOf } from '../../kubeconfig/webhook.ts';
import { UsageError } from '../../usage.ts';

/** What the Worker is given of it. */
type Given = v.InferInput<typeof settingsSchema>;

const APISERVER = 'apiserver.config.k8s.io';

/** apiserver.config.k8s.io/v1 AdmissionConfiguration. */
const admissionFile = v.strictObject({
  apiVersion: v.picklist([`${APISERVER}/v1`, 'apiserver.k8s.io/v1alpha1']),
  kind: v.literal('AdmissionConfiguration'),
  plugins: v.optional(
    v.nullable(
      v.array(
        v.strictObject({
          name: v.string(),
          path: v.optional(v.string(), ''),
          configuration: v.optional(v.looseObject({})),
        }),
      ),
    ),
    [],
  ),
});

const seconds = (usual: number) => lifetime('s', usual, 1, 1800);

/** An amount that is 0 for the usual one and -1 for none. */
function lifetime(unit: string, usual: number, least: number, most: number) {
  return v.pipe(
    v.optional(v.pipe(v.number(), v.integer()), 0),
    v.check((n) => n === 0 || n === -1 || (n >= least && n <= most), `must be from ${least} to ${most} ${unit}`),
    v.transform((n) => (n === 0 ? usual : Math.max(n, 0))),
  );
}

/** The configuration of ImagePolicyWebhook, which has no kind. */
const imagePolicy = v.object({
  imagePolicy: v.object({
    kubeConfigFile: v.string(),
    allowTTL: seconds(300),
    denyTTL: seconds(30),
    retryBackoff: lifetime('ms', 500, 1, 300_000),
    defaultAllow: v.optional(v.boolean(), false),
  }),
});

const webhookAdmission = v.object({ kubeConfigFile: v.optional(v.string(), '') });

const webhooks = {
  kinds: [`${APISERVER}/v1 WebhookAdmissionConfiguration`, `${APISERVER}/v1alpha1 WebhookAdmission`],
  read: (value: unknown, folder: string) => {
    const { kubeConfigFile: file } = v.parse(webhookAdmission, value);
    return { credentials: file === '' ? {} : credentialsOf('webhook configuration', resolve(folder, file)) };
  },
};

interface Reader {
  /** `apiVersion kind` of what it reads, the newest first; left out: it has neither. */
  kinds?: readonly string[];
  /** Gives what the Worker is told; throws for what is wrong. `folder`: that relative paths begin at. */
  read?: (value: unknown, folder: string) => unknown;
}

const ofKind = (group: string, kind: string, ...versions: string[]) => ({
  kinds: versions.map((version) => `${group}/${version} ${kind}`),
});

/** The plugins that take a configuration; others' are not looked at, as upstream's are not. */
const readers: Readonly<Record<keyof Given, Reader>> = {
  EventRateLimit: ofKind('eventratelimit.admission.k8s.io', 'Configuration', 'v1alpha1'),
  ImagePolicyWebhook: {
    read: (value, folder) => {
      const { kubeConfigFile, allowTTL, denyTTL, retryBackoff, defaultAllow } = v.parse(imagePolicy, value).imagePolicy;
      const connection = connectionOf('image policy configuration', resolve(folder, kubeConfigFile));
      return {
        connection,
        allowSeconds: allowTTL,
        denySeconds: denyTTL,
        retryMilliseconds: retryBackoff,
        defaultAllow,
      };
    },
  },
  MutatingAdmissionWebhook: webhooks,
  PodNodeSelector: {
    read: (value) => v.parse(v.object({ podNodeSelectorPluginConfig: v.unknown() }), value).podNodeSelectorPluginConfig,
  },
  PodSecurity: ofKind('pod-security.admission.config.k8s.io', 'PodSecurityConfiguration', 'v1', 'v1beta1', 'v1alpha1'),
  PodTolerationRestriction: ofKind('podtolerationrestriction.admission.k8s.io', 'Configuration', 'v1alpha1'),
  ResourceQuota: {
    kinds: [
      `${APISERVER}/v1 ResourceQuotaConfiguration`,
      'resourcequota.admission.k8s.io/v1beta1 Configuration',
      'resourcequota.admission.k8s.io/v1alpha1 Configuration',
    ],
  },
  ValidatingAdmissionWebhook: webhooks,
};

/** Their only setting is `staticManifestsDir`. */
const POLICY_PLUGINS: readonly string[] = ['MutatingAdmissionPolicy', 'ValidatingAdmissionPolicy'];
const staticManifests = v.object({ staticManifestsDir: v.pipe(v.string(), v.nonEmpty()) });

function readPlugin({ kinds, read }: Reader, value: unknown, folder: string): unknown {
  if (kinds !== undefined) {
    const { apiVersion, kind } = v.parse(v.object({ apiVersion: v.string(), kind: v.string() }), value);
    if (!kinds.includes(`${apiVersion} ${kind}`)) throw new Error(`${apiVersion} ${kind} is not ${kinds[0]}`);
  }
  return read === undefined ? value : read(value, folder);
}

/** The sentence about what made reading fail. */
function reasonOf(error: unknown): string {
  if (!(error instanceof v.ValiError)) return (error as Error).message;
  const [issue] = error.issues;
  return `${v.getDotPath(issue) ?? '(root)'}: ${issue.message}`;
}

/** What the Worker is told of the plugins that a file configures. Throws UsageError with the path and the reason. */
function readFile(path: string): Given {
  const given: Record<string, unknown> = {};
  const source = readGiven('admission configuration', path);
  let at = path;
  try {
    for (const { name, path: file, configuration } of v.parse(admissionFile, parseLenientFile(source).value).plugins ??
      []) {
      if (!order.some((plugin) => plugin.name === name))
        warn(
          'admission configuration',
          path,
          `plugins: ${JSON.stringify(name)} is no admission plugin, so its entry has no effect`,
        );
      if (!Object.hasOwn(readers, name) && !POLICY_PLUGINS.includes(name)) continue;
      at = `${path}, ${name}`;
      const own = resolve(dirname(path), file);
      const inner =
        configuration ??
        (file === '' ? undefined : (parseLenientFile(readGiven(`configuration of ${name}`, own)).value ?? null));
      if (v.is(staticManifests, inner))
        throw new Error('staticManifestsDir is not supported: create these webhooks or policies through the API');
      if (inner === undefined || POLICY_PLUGINS.includes(name)) continue;
      given[name] = readPlugin(readers[name as keyof Given], inner, dirname(configuration ? path : own));
      v.parse(settingsSchema, { [name]: given[name] });
    }
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`The admission configuration ${at} is wrong: ${reasonOf(error)}`);
  }
  return given;
}

/**
 * What the Worker is told by `--admission-control-config-file`, where it is given. `enable`: the plugins that are
 * turned on. Throws UsageError.
 */
export function admissionOf(path: string | undefined, enable: readonly string[]): Given {
  const given = path === undefined ? {} : readFile(path);
  const fault = settingsFault(given as Pick<Settings, 'ImagePolicyWebhook'>, enable);
  if (fault !== undefined) throw new UsageError(`${fault}: give --admission-control-config-file.`);
  return given;
}
