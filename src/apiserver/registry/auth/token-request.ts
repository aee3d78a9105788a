import { isEnabled } from '../../../machinery/api/features.ts';
import { mapOf, text } from '../../../machinery/api/fields.ts';
import { isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { tokenLifetimeFaults } from '../../../machinery/meta/checks.ts';
import { isContainerNodeUser } from '../../../machinery/meta/container-nodes.ts';
import { badRequest, causes, conflict, invalid, notFound, type StatusCause } from '../../../machinery/status/status.ts';
import { apiAudiences } from '../../authn/audiences.ts';
import { signToken } from '../../authn/service-account-keys.ts';
import { CREDENTIAL_CLAIM, keys, readStored } from '../../authn/stored.ts';
import type { Config } from '../../config/index.ts';
import type { RequestContext } from '../../context/context.ts';
import { requireName } from '../../resources/keys.ts';
import { withSender } from './sender.ts';
import { attestationsOf, isWebhookRef, strayAttestationFault, webhookTokenFaults } from './token-attestations.ts';

const GROUP = 'authentication.k8s.io';
const kind = { group: GROUP, name: 'TokenRequest' };
const DEFAULT_SECONDS = 3600;
/** Pod-bound tokens for the server asked with this life live for a year, and warn after it (KEP-1205 migration). */
const WARN_ONLY_SECONDS = 3607;
const EXTENDED_SECONDS = 365 * 24 * 3600;

/** RFC 3339 in whole seconds, as API times are. */
const rfc3339 = (milliseconds: number) => `${new Date(milliseconds).toISOString().slice(0, 19)}Z`;

interface Bound {
  claims: JsonObject;
  isPod: boolean;
}

const refClaim = (object: KubeObject): JsonObject => ({
  name: object.metadata.name ?? '',
  uid: object.metadata.uid ?? '',
});

async function nodeClaim(ctx: RequestContext, pod: KubeObject): Promise<JsonObject> {
  const name = isObject(pod.spec) ? text(pod.spec.nodeName) : '';
  if (name === '') return {};
  const [node] = await readStored(ctx.keyspace, [keys.node(name)]);
  return { node: node === undefined ? { name } : refClaim(node) };
}

/** The tokens that a container node obtains for its pods end with its own credential, and so with its host's. */
const credentialClaim = ({ policy: { issued } }: RequestContext): JsonObject =>
  issued !== undefined && isContainerNodeUser(issued) ? { [CREDENTIAL_CLAIM]: issued.id } : {};

/** Kinds of objects that a token can be bound to: where they are stored and what their errors call them. */
const boundKinds: Record<
  string,
  { resource: string; claim: string; key: (namespace: string, name: string) => string }
> = {
  Pod: { resource: 'pods', claim: 'pod', key: keys.pod },
  Secret: { resource: 'secrets', claim: 'secret', key: keys.secret },
  Node: { resource: 'nodes', claim: 'node', key: (_namespace, name) => keys.node(name) },
};

async function resolveBound(config: Config, ctx: RequestContext, account: string, ref: JsonObject): Promise<Bound> {
  const { namespace } = ctx.info;
  const [group, version] = groupVersion(text(ref.apiVersion));
  const kindName = text(ref.kind);
  const name = text(ref.name);
  const bound = group === '' && Object.hasOwn(boundKinds, kindName) ? boundKinds[kindName] : undefined;
  if (bound === undefined) {
    const why = isWebhookBound(config, ref) ? ' (feature gate APIServerWebhookAuthenticationToken is disabled)' : '';
    throw badRequest(`cannot bind token to object of type ${group}/${version}, Kind=${kindName}${why}`);
  }
  requireName(name);
  const [object] = await readStored(ctx.keyspace, [bound.key(namespace, name)]);
  if (object === undefined) throw notFound({ group: '', name: bound.resource }, name);
  const isPod = kindName === 'Pod';
  if (isPod && (isObject(object.spec) ? text(object.spec.serviceAccountName) : '') !== account) {
    throw badRequest(
      `cannot bind token for serviceaccount ${JSON.stringify(account)} to pod running with different serviceaccount name.`,
    );
  }
  const uid = text(ref.uid);
  if (uid !== '' && uid !== object.metadata.uid) {
    throw conflict(
      { group: '', name: kindName },
      name,
      `the UID in the bound object reference (${uid}) does not match the UID in record. The object might have been deleted and then recreated`,
    );
  }
  return { claims: { [bound.claim]: refClaim(object), ...(isPod ? await nodeClaim(ctx, object) : {}) }, isPod };
}

/** Group and version; both empty where it is none, which counts as the core group. */
function groupVersion(apiVersion: string): [string, string] {
  const [first = '', second, ...more] = apiVersion.split('/', 3);
  if (more.length > 0) return ['', ''];
  return second === undefined ? ['', first] : [first, second];
}

const lifetimeFaults = (seconds: number): StatusCause[] => tokenLifetimeFaults(seconds, 'spec.expirationSeconds');

/** A token is never bound to a webhook configuration, because that gate cannot be turned on. */
const isWebhookBound = (config: Config, ref: JsonObject | undefined): boolean =>
  isEnabled(config, 'WebhookBoundTokenValidation') && isWebhookRef(ref);

function requestFaults(config: Config, spec: JsonObject, audiences: readonly string[], seconds: number): StatusCause[] {
  const attestations = attestationsOf(spec);
  if (isWebhookBound(config, mapOf(spec.boundObjectRef)))
    return [...lifetimeFaults(seconds), ...webhookTokenFaults(audiences, attestations)];
  const stray = strayAttestationFault(attestations);
  return stray === undefined ? lifetimeFaults(seconds) : [stray];
}

function matchMetadata(ctx: RequestContext, metadata: JsonObject, account: KubeObject): void {
  const { name } = ctx.info;
  const given = text(metadata.uid);
  if (given !== '' && given !== account.metadata.uid) {
    throw conflict(
      kind,
      name,
      `the UID in the token request (${given}) does not match the UID of the service account (${account.metadata.uid})`,
    );
  }
}

/** The service account that the URL names, which the request may name, too. */
async function accountOf(ctx: RequestContext, metadata: JsonObject): Promise<KubeObject> {
  const { name, namespace } = ctx.info;
  if (text(metadata.name) !== '' && metadata.name !== name) {
    throw invalid(kind, name, [
      causes.invalid('metadata.name', metadata.name, 'must match the service account name if specified'),
    ]);
  }
  if (text(metadata.namespace) !== '' && metadata.namespace !== namespace) {
    throw badRequest('the namespace of the provided object does not match the namespace sent on the request');
  }
  const [account, home] = await readStored(ctx.keyspace, [
    keys.serviceAccount(namespace, name),
    `/registry/namespaces/${namespace}`,
  ]);
  if (account === undefined && home === undefined) throw notFound({ group: '', name: 'namespaces' }, namespace);
  if (account === undefined) throw notFound({ group: '', name: 'serviceaccounts' }, name);
  matchMetadata(ctx, metadata, account);
  return account;
}

function shortened(ctx: RequestContext, seconds: number, { serviceAccountMaxTokenSeconds: max }: Config): number {
  if (max === 0 || seconds <= max) return seconds;
  ctx.warnings.push(`requested expiration of ${seconds} seconds shortened to ${max} seconds`);
  return max;
}

/**
 * TokenRequest on a service account: answers the filled request with a signed JWT. `ctx.info` names the account;
 * `body` is the decoded TokenRequest; `validated` is given it with what it left out. Throws 404 for a missing account or bound object, 400, 409 and 422 as
 * kube-apiserver does for what does not fit.
 */
export async function issueServiceAccountToken(
  config: Config,
  ctx: RequestContext,
  body: JsonObject,
  validated?: (request: KubeObject) => Promise<void>,
): Promise<KubeObject> {
  const { name, namespace } = ctx.info;
  const metadata = isObject(body.metadata) ? body.metadata : {};
  const spec = isObject(body.spec) ? body.spec : {};
  const account = await accountOf(ctx, metadata);

  const named = Array.isArray(spec.audiences) ? spec.audiences.map(text) : [];
  const own = apiAudiences({ config });
  const audiences = named.length === 0 ? own : named;
  const seconds = typeof spec.expirationSeconds === 'number' ? spec.expirationSeconds : DEFAULT_SECONDS;
  const faults = requestFaults(config, spec, audiences, seconds);
  if (faults.length > 0) throw invalid(kind, '', faults);
  const ref = isObject(spec.boundObjectRef) ? spec.boundObjectRef : undefined;
  const now = ctx.now().getTime();
  const filled = { ...metadata, name, namespace, uid: account.metadata.uid ?? '', creationTimestamp: rfc3339(now) };
  const typeMeta = { kind: 'TokenRequest', apiVersion: `${GROUP}/v1` };
  const asked = { audiences, expirationSeconds: seconds, boundObjectRef: ref ?? null };
  await validated?.({ ...typeMeta, metadata: filled, spec: asked, status: { token: '', expirationTimestamp: null } });
  const bound = ref === undefined ? undefined : await resolveBound(config, ctx, name, ref);

  const issuedAt = Math.floor(now / 1000);
  const granted = shortened(ctx, seconds, config);
  const forServer = new Set(audiences).isSubsetOf(new Set(own));
  const extended =
    config.serviceAccountExtendTokens && bound?.isPod === true && granted === WARN_ONLY_SECONDS && forServer;
  const jti = crypto.randomUUID();
  ctx.annotate?.('authentication.kubernetes.io/issued-credential-id', `JTI=${jti}`);
  const token = await signToken(config, {
    aud: audiences,
    exp: issuedAt + (extended ? EXTENDED_SECONDS : granted),
    iat: issuedAt,
    iss: config.serviceAccountIssuer,
    jti,
    ...credentialClaim(ctx),
    'kubernetes.io': {
      namespace,
      ...bound?.claims,
      serviceaccount: refClaim(account),
      ...(extended ? { warnafter: issuedAt + granted } : {}),
    },
    nbf: issuedAt,
    sub: `system:serviceaccount:${namespace}:${name}`,
  });
  const sent = { ...typeMeta, metadata: filled, spec: { ...spec, expirationSeconds: seconds } };
  return {
    ...typeMeta,
    metadata: withSender(ctx, sent, typeMeta.apiVersion, typeMeta.kind, 'token').metadata,
    spec: { ...asked, expirationSeconds: granted },
    status: { token, expirationTimestamp: rfc3339(now + granted * 1000) },
  };
}
