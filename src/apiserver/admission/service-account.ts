import { at, mapOf, objectAt, objectsAt, text } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { pathSegment } from '../../machinery/meta/names.ts';
import { plainError } from '../../machinery/status/status.ts';
import { sleep } from '../../util/delay.ts';
import { parseBool } from '../../util/go-strings.ts';
import { secretNames } from '../authz/node-relations.ts';
import type { Attributes, Plugin, RequestContext } from '../context/context.ts';
import { generatedName } from '../resources/names.ts';
import { refusal } from './chain.ts';
import { builtinRow, lookUp } from './lookup.ts';

const DEFAULT = 'default';
const MIRROR = 'kubernetes.io/config.mirror';
const VOLUME_PREFIX = 'kube-api-access-';
const MOUNT_PATH = '/var/run/secrets/kubernetes.io/serviceaccount';
/** Seconds that a mounted token lives: an hour, and enough to tell it from one that was asked for. */
const TOKEN_SECONDS = 3607;
/** A new namespace's default account is made by a controller, for which a pod waits a little. */
const ATTEMPTS = 10;
const WAIT_MS = 150;

const accounts = builtinRow('v1', 'serviceaccounts');

/** The account that a request has found: pods are looked at twice. */
const found = new WeakMap<RequestContext, KubeObject>();

async function accountOf(attributes: Attributes, name: string): Promise<KubeObject> {
  const { ctx, namespace } = attributes;
  const known = found.get(ctx);
  if (known?.metadata.name === name && known.metadata.namespace === namespace) return known;
  for (let attempt = 1; attempt <= (name === DEFAULT ? ATTEMPTS : 1); attempt++) {
    if (attempt > 1) await sleep(WAIT_MS);
    const account = await lookUp(ctx, accounts, namespace, name);
    if (account === undefined) continue;
    found.set(ctx, account);
    return account;
  }
  const faults = pathSegment(name, false);
  const quoted = JSON.stringify(name);
  const missing =
    faults.length > 0 ? `invalid resource name ${quoted}: [${faults.join(' ')}]` : `serviceaccount ${quoted} not found`;
  throw refusal(attributes, `error looking up service account ${namespace}/${name}: ${missing}`);
}

const tokenVolume = (name: string): JsonObject => ({
  name,
  projected: {
    sources: [
      { serviceAccountToken: { expirationSeconds: TOKEN_SECONDS, path: 'token' } },
      { configMap: { name: 'kube-root-ca.crt', items: [{ key: 'ca.crt', path: 'ca.crt' }] } },
      {
        downwardAPI: {
          items: [{ path: 'namespace', fieldRef: { apiVersion: 'v1', fieldPath: 'metadata.namespace' } }],
        },
      },
    ],
    defaultMode: 0o644,
  },
});

function mountToken(spec: JsonObject): void {
  const volumes = objectsAt(spec, 'volumes');
  const existing = volumes.find(({ name }) => typeof name === 'string' && name.startsWith(VOLUME_PREFIX))?.name;
  const name = typeof existing === 'string' ? existing : generatedName(VOLUME_PREFIX);
  let mounted = false;
  for (const container of [...objectsAt(spec, 'initContainers'), ...objectsAt(spec, 'containers')]) {
    const mounts = objectsAt(container, 'volumeMounts');
    if (mounts.some(({ mountPath }) => mountPath === MOUNT_PATH)) continue;
    container.volumeMounts = [...mounts, { name, readOnly: true, mountPath: MOUNT_PATH }];
    mounted = true;
  }
  if (mounted && existing === undefined) spec.volumes = [...volumes, tokenVolume(name)];
}

function refuseMirror(attributes: Attributes, spec: JsonObject): void {
  if (spec.serviceAccountName) throw refusal(attributes, 'a mirror pod may not reference service accounts');
  if ([...secretNames(attributes.object!)].some((name) => name !== '')) {
    throw refusal(attributes, 'a mirror pod may not reference secrets');
  }
  for (const volume of objectsAt(spec, 'volumes')) {
    const sources = objectsAt(objectAt(volume, 'projected'), 'sources');
    if (sources.some((source) => source.serviceAccountToken !== undefined)) {
      throw refusal(attributes, 'a mirror pod may not use ServiceAccountToken volume projections');
    }
  }
}

const ENFORCED = 'kubernetes.io/enforce-mountable-secrets';
const isEnforced = ({ metadata }: KubeObject) => parseBool(metadata.annotations?.[ENFORCED] ?? '') === true;

const namesIn = (account: KubeObject, list: string) => new Set(objectsAt(account, list).map(({ name }) => name ?? ''));

/** Lists of containers whose secrets are looked at, with what their members are called. */
const LASTING = { initContainers: 'init container', containers: 'container' };
const EPHEMERAL = { ephemeralContainers: 'ephemeral container' };

/** The first secret in the environment of containers that an account does not name. */
function foreignInContainers(spec: JsonObject, account: KubeObject, lists: Readonly<Record<string, string>>) {
  const known = namesIn(account, 'secrets');
  for (const [list, what] of Object.entries(lists)) {
    for (const container of objectsAt(spec, list)) {
      const whole = `${what} ${String(container.name)} with`;
      const keyed = objectsAt(container, 'env').map(
        (env) => [`envVar ${String(env.name)}`, at(env, 'valueFrom', 'secretKeyRef')] as const,
      );
      const all = objectsAt(container, 'envFrom').map((from) => ['envFrom', from.secretRef] as const);
      for (const [how, reference] of [...keyed, ...all]) {
        const name = mapOf(reference).name ?? '';
        if (isObject(reference) && !known.has(name)) return `${whole} ${how} referencing secret.secretName="${name}"`;
      }
    }
  }
  return undefined;
}

/** What a pod refers to that its account does not name, though it must; undefined where there is nothing. */
function foreignSecret(spec: JsonObject, account: KubeObject): string | undefined {
  const { name } = account.metadata;
  const why = (what: string, kind = 'secret') =>
    `${what} is not allowed because service account ${name} does not reference that ${kind}`;
  const mountable = namesIn(account, 'secrets');
  const volumes = objectsAt(spec, 'volumes').filter(({ secret }) => isObject(secret));
  const secrets = volumes.map(({ secret }) => mapOf(secret).secretName ?? '');
  const volume = secrets.find((secret) => !mountable.has(secret));
  if (volume !== undefined) return why(`volume with secret.secretName="${volume}"`);
  const inContainers = foreignInContainers(spec, account, LASTING);
  if (inContainers !== undefined) return why(inContainers);
  const pulls = objectsAt(spec, 'imagePullSecrets').map((secret) => secret.name ?? '');
  const pullable = namesIn(account, 'imagePullSecrets');
  const index = pulls.findIndex((pull) => !pullable.has(pull));
  return index < 0 ? undefined : why(`imagePullSecrets[${index}].name="${pulls[index]}"`, 'imagePullSecret');
}

/** Accounts may keep their pods to the secrets that they name. */
async function restrictSecrets(attributes: Attributes): Promise<void> {
  const { object, operation, subresource } = attributes;
  const spec = objectAt(object!, 'spec');
  if (operation === 'UPDATE' && subresource === '') return;
  if (operation === 'CREATE' && object!.metadata.annotations?.[MIRROR] !== undefined)
    return refuseMirror(attributes, spec);
  if (!spec.serviceAccountName)
    throw refusal(attributes, `no service account specified for pod ${attributes.namespace}/${object!.metadata.name}`);
  const account = await accountOf(attributes, text(spec.serviceAccountName));
  if (!isEnforced(account)) return;
  if (operation === 'CREATE') {
    const why = foreignSecret(spec, account);
    if (why !== undefined) throw refusal(attributes, why);
    return;
  }
  const foreign = foreignInContainers(spec, account, EPHEMERAL);
  const own = `is not allowed because service account ${account.metadata.name} does not reference that secret`;
  if (foreign !== undefined) throw plainError(`${foreign} ${own}`);
}

/** Gives pods their service account: its name, its pull secrets, and a token that the kubelet mounts and renews. */
export const serviceAccount: Plugin = {
  name: 'ServiceAccount',
  resources: ['/pods', '/pods/ephemeralcontainers'],
  operations: ['CREATE', 'UPDATE'],
  validate: restrictSecrets,
  admit: async (attributes) => {
    // What an earlier attempt read may be stale, and is no longer checked by the leader.
    if (!attributes.reinvocation?.isSecond) found.delete(attributes.ctx);
    if (attributes.operation !== 'CREATE') return;
    const pod = attributes.object!;
    const spec = objectAt(pod, 'spec');
    if (pod.metadata.annotations?.[MIRROR] !== undefined) {
      refuseMirror(attributes, spec);
      return;
    }
    const name =
      typeof spec.serviceAccountName === 'string' && spec.serviceAccountName !== '' ? spec.serviceAccountName : DEFAULT;
    spec.serviceAccountName = name;
    spec.serviceAccount = name;
    const account = await accountOf(attributes, name);
    if ((spec.automountServiceAccountToken ?? account.automountServiceAccountToken ?? true) === true) mountToken(spec);
    const secrets = objectsAt(account, 'imagePullSecrets');
    if (objectsAt(spec, 'imagePullSecrets').length === 0 && secrets.length > 0) {
      spec.imagePullSecrets = secrets.map((secret) => ({ name: secret.name ?? '' }));
    }
    await restrictSecrets(attributes);
  },
};
