/** The keys of the caches of authentication, authorization and admission. */
import type { Guard } from '../guards.ts';

const AUTHN = 'test/unit/apiserver/authn/caches.guards.test.ts';
const ADMISSION = 'test/unit/apiserver/admission/caches.guards.test.ts';
const TENANTS = 'test/unit/apiserver/tenants/caches.guards.test.ts';
const X509 = 'test/unit/apiserver/authn/x509.test.ts > client certificates';

const CERTIFICATE = `${AUTHN} > a verified certificate names only its own user, and only in its cluster`;
const CLONE = `${AUTHN} > a service account's verified token does not hold in a clone, which has the same account`;
const TOKEN_WEBHOOK = `${AUTHN} > a token webhook's result holds for one token, one list of audiences and one cluster`;
const DECISION =
  'test/unit/apiserver/authz/webhook.test.ts > a webhook authorizer > caches a decision for exactly one user and request';
const ROLE = `${TENANTS} > a role grants what it says in its own cluster, even if it is labelled as a default`;
const IMAGES = `${ADMISSION} > an image policy's verdict holds for the same images, annotations, namespace and cluster`;

/** Makes a cache by configuration serve every cluster from the first one's entry. */
const firstConfig = (name: string): string => `(globalThis.firstConfig ??= ${name})`;

const authentication: Guard[] = [
  {
    guard: 'a cache by configuration has an entry for each',
    file: 'src/apiserver/authn/per-config.ts',
    find: '  return (config) => {\n',
    replace: '  return (config) => {\n    config = make.first ??= config;\n',
    test: `${AUTHN} > a static token holds only in its cluster`,
  },
  {
    guard: 'static tokens are cached by cluster',
    file: 'src/apiserver/authn/static-token.ts',
    find: 'usersOf(config)',
    replace: `usersOf(${firstConfig('config')})`,
    test: `${AUTHN} > a static token holds only in its cluster`,
  },
  {
    guard: 'verified certificates are cached by their CA',
    file: 'src/apiserver/authn/x509.ts',
    find: 'verifiedBy(trust)',
    replace: 'verifiedBy(globalThis)',
    test: CERTIFICATE,
  },
  {
    guard: 'verified certificates are cached by the certificate',
    file: 'src/apiserver/authn/x509.ts',
    find: "chain === '' ? header :",
    replace: "chain === '' ? chain :",
    test: CERTIFICATE,
  },
  {
    guard: 'verified certificates are cached with their chain',
    file: 'src/apiserver/authn/x509.ts',
    find: "const key = chain === '' ?",
    replace: 'const key = true ?',
    test: `${X509} > of an intermediate authority need the chain`,
  },
  {
    guard: 'a cached certificate expires',
    file: 'src/apiserver/authn/x509.ts',
    find: ' || known.notAfter < now',
    replace: '',
    test: `${X509} > stop counting when they expire, verified before or not`,
  },
  {
    guard: "service accounts' verified tokens are cached by cluster",
    file: 'src/apiserver/authn/service-account-token.ts',
    find: 'signed(config)',
    replace: 'signed(globalThis)',
    test: CLONE,
  },
  {
    guard: 'imported signing keys are cached by cluster',
    file: 'src/apiserver/authn/service-account-keys.ts',
    find: '  return async (config) => {\n',
    replace: '  return async (config) => {\n    config = cache.first ??= config;\n',
    test: CLONE,
  },
  {
    guard: "service accounts' verified tokens are cached with their signature",
    file: 'src/apiserver/authn/service-account-token.ts',
    find: 'await digest(token)',
    replace: "await digest(token.split('.', 2).join())",
    test: `${AUTHN} > a service account's verified token does not vouch for its claims under another signature`,
  },
  {
    guard: 'revoked tokens are cached by the uids that they name',
    file: 'src/apiserver/authn/token-objects.ts',
    find: 'token.keys, token.uids]',
    replace: 'token.keys]',
    test: `${AUTHN} > a deleted service account's token does not lock out the next account of that name`,
  },
  {
    guard: 'a write commits only if the cached service account is current',
    file: 'src/apiserver/authn/token-objects.ts',
    find: 'conditions: cached.map(',
    replace: 'conditions: [].map(',
    test: `${AUTHN} > a cached service account does not authenticate a write after its deletion`,
  },
  {
    guard: 'a read confirms the cached service account',
    file: 'src/apiserver/authn/token-objects.ts',
    find: "if (type === 'any' && isValid(await read({ type }))) return;",
    replace: 'if (isValid(cached)) return;',
    test: `${AUTHN} > a cached service account does not authenticate a read after its deletion`,
  },
  {
    guard: 'an issued token is compared with the one that was verified',
    file: 'src/apiserver/authn/issued-token.ts',
    find: 'return equalText(token, known);',
    replace: 'return true;',
    test: `${AUTHN} > an issued token that has been verified does not vouch for another secret under its id`,
  },
  {
    guard: "a token webhook's results are cached by cluster",
    file: 'src/apiserver/authn/token-webhook.ts',
    find: 'answersOf(deps.config)',
    replace: `answersOf(${firstConfig('deps.config')})`,
    test: TOKEN_WEBHOOK,
  },
  ...['token', 'audiences'].map((part) => ({
    guard: `a token webhook's results are not cached by the ${part} alone`,
    file: 'src/apiserver/authn/token-webhook.ts',
    find: 'jsonBytes([token, audiences])',
    replace: `jsonBytes([${part}])`,
    test: TOKEN_WEBHOOK,
  })),
  {
    guard: 'OpenID issuers are cached by cluster',
    file: 'src/apiserver/authn/jwt/index.ts',
    find: 'issuersOf(deps.config)',
    replace: `issuersOf(${firstConfig('deps.config')})`,
    test: `${AUTHN} > two clusters with one OpenID provider each keep their own audience`,
  },
];

const REVIEW_PARTS = [
  ...['user', 'uid', 'groups', 'extra', 'path'],
  ...['verb', 'namespace', 'group', 'version', 'resource', 'subresource', 'name', 'labelSelector', 'fieldSelector'],
];

const authorization: Guard[] = [
  {
    guard: "an authorization webhook's decisions are cached by cluster",
    file: 'src/apiserver/authz/webhook/index.ts',
    find: '#answers = new',
    replace: '#answers = globalThis.answers ??= new',
    test: `${TENANTS} > an authorization webhook's decision holds only in its cluster`,
  },
  ...REVIEW_PARTS.map((part) => ({
    guard: `an authorization webhook's decisions are cached by ${part}`,
    file: 'src/apiserver/authz/webhook/index.ts',
    find: 'JSON.stringify(spec)',
    replace: `JSON.stringify(spec, (key, value) => (key === '${part}' ? undefined : value))`,
    test: DECISION,
  })),
  {
    guard: 'the policy is cached by cluster',
    file: 'src/apiserver/policy/bundle.ts',
    find: 'new TenantCache<Cached>(isolateMemory)',
    replace: '{ get() { return this.one; }, set(_, one) { this.one = one; }, delete() {} }',
    test: ROLE,
  },
  {
    guard: 'clusters share a default role only if its rules are the same',
    file: 'src/apiserver/policy/default-rbac.ts',
    find: 'JSON.stringify(entry)',
    replace: 'JSON.stringify([entry.type, metadata.name])',
    test: ROLE,
  },
];

const admission: Guard[] = [
  {
    guard: "an image policy's verdicts are cached by cluster",
    file: 'src/apiserver/admission/image-policy-webhook.ts',
    find: 'const answers = new',
    replace: 'const answers = globalThis.answers ??= new',
    test: IMAGES,
  },
  ...['containers', 'annotations', 'namespace'].map((part) => ({
    guard: `an image policy's verdicts are cached by ${part}`,
    file: 'src/apiserver/admission/image-policy-webhook.ts',
    find: 'JSON.stringify(spec)',
    replace: `JSON.stringify({ ...spec, ${part}: undefined })`,
    test: IMAGES,
  })),
  ...['serviceAccount', 'verb', 'group', 'resource', 'subresource', 'namespace', 'name'].map((part) => ({
    guard: `the decisions of a policy's authorizer are cached by ${part}`,
    file: 'src/machinery/cel/library/authorizer.ts',
    find: 'const key = JSON.stringify(query)',
    replace: `const key = JSON.stringify({ ...query, ${part}: undefined })`,
    test: `${ADMISSION} > a policy's authorizer reuses a decision only for the same user and request`,
  })),
  {
    guard: "a pod's service account is cached by its name",
    file: 'src/apiserver/admission/service-account.ts',
    find: 'known?.metadata.name === name &&',
    replace: 'known &&',
    test: `${ADMISSION} > a pod is held to the service account that a webhook gives it`,
  },
  {
    guard: 'compiled expressions are cached by release',
    file: 'src/machinery/cel/compiled.ts',
    find: 'cacheOf(currentRelease())',
    replace: 'cacheOf(undefined)',
    test: 'test/unit/machinery/cel/releases.test.ts > compiled rules do not survive a change of release',
  },
];

export const guards: Guard[] = [...authentication, ...authorization, ...admission];
