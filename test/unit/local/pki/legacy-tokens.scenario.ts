import { decodeJwt } from 'jose';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { INVALID_SINCE_LABEL, LAST_USED_LABEL, signLegacyToken } from '../../../../src/apiserver/authn/legacy-token.ts';
import { signToken } from '../../../../src/apiserver/authn/service-account-keys.ts';
import { ACCOUNTS, FlaggedCluster } from './cluster.ts';

const SECRETS = '/api/v1/namespaces/default/secrets';
const AUDITED = { auditPolicy: '{"apiVersion":"audit.k8s.io/v1","kind":"Policy","rules":[{"level":"Metadata"}]}' };

let cluster: FlaggedCluster;
let token: string;
let uid: string;

const secretWith = (content: string, labels: object = {}): object => ({
  metadata: { name: 's', labels, annotations: { 'kubernetes.io/service-account.name': 'app' } },
  type: 'kubernetes.io/service-account-token',
  data: { token: btoa(content) },
});
const replaceSecret = (content: string, labels?: object) =>
  cluster.admin(`${SECRETS}/s`, secretWith(content, labels), 'PUT');
const metadata = async () => (await cluster.admin(`${SECRETS}/s`)).body.metadata;
const today = (): string => new Date().toISOString().slice(0, 10);

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date().setUTCHours(12) });
  cluster = await FlaggedCluster.create();
  uid = (await cluster.admin(`${ACCOUNTS}/app`)).body.metadata.uid;
  const claims = { namespace: 'default', serviceAccountName: 'app', serviceAccountUid: uid, secretName: 's' };
  token = await signLegacyToken(await cluster.tenant.config(), claims);
  await cluster.admin(SECRETS, secretWith(token));
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test("has kube-apiserver's claims, and authenticates for the server's audiences only", async () => {
  expect(decodeJwt(token)).toEqual({
    iss: 'kubernetes/serviceaccount',
    'kubernetes.io/serviceaccount/namespace': 'default',
    'kubernetes.io/serviceaccount/secret.name': 's',
    'kubernetes.io/serviceaccount/service-account.name': 'app',
    'kubernetes.io/serviceaccount/service-account.uid': uid,
    sub: 'system:serviceaccount:default:app',
  });
  expect((await cluster.review(token)).user).toEqual({
    username: 'system:serviceaccount:default:app',
    uid,
    groups: ['system:serviceaccounts', 'system:serviceaccounts:default', 'system:authenticated'],
  });
  expect((await metadata()).labels).toEqual({ [LAST_USED_LABEL]: today() });
  expect((await cluster.review(token, ['vault'])).error).toContain('is invalid for the target audiences ["vault"]');
});

test('use labels the Secret once a day, also when the first request is a write', async () => {
  const review = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  const subjects = [{ kind: 'ServiceAccount', namespace: 'default', name: 'app' }];
  const roleRef = { kind: 'ClusterRole', name: 'cluster-admin' };
  await cluster.admin('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'b' },
    subjects,
    roleRef,
  });
  expect((await cluster.send(token, ACCOUNTS, { metadata: { name: 'made' } })).status).toBe(201);
  const first = await metadata();
  expect(first.labels).toEqual({ [LAST_USED_LABEL]: today() });
  expect(first.managedFields).toContainEqual(expect.objectContaining({ manager: 'kube-apiserver' }));
  expect((await cluster.send(token, review, {})).headers.get('warning')).toBeNull();
  expect((await metadata()).resourceVersion).toBe(first.resourceVersion);
  vi.setSystemTime(Date.now() + 86_400_000);
  await cluster.statuses(token);
  expect((await metadata()).labels).toEqual({ [LAST_USED_LABEL]: today() });
});

test('a Secret that its service account lists draws a warning', async () => {
  await cluster.admin(`${ACCOUNTS}/app`, { metadata: { name: 'app' }, secrets: [{ name: 's' }] }, 'PUT');
  expect((await cluster.send(token, '/api')).headers.get('warning')).toBe(
    '299 - "Use tokens from the TokenRequest API or manually created secret-based tokens instead of auto-generated secret-based tokens."',
  );
});

test('a token marked invalid is rejected and its use recorded, until the label is removed', async () => {
  await replaceSecret(token, { [INVALID_SINCE_LABEL]: '2020-01-01' });
  expect(await cluster.statuses(token)).toEqual([401]);
  expect((await metadata()).labels[LAST_USED_LABEL]).toBe(today());
  expect((await cluster.review(token)).error).toContain(
    'the token in secret default/s for service account default/app has been marked invalid',
  );
  await replaceSecret(token);
  expect(await cluster.statuses(token)).toEqual([200]);
});

test('needs its Secret and service account, unless lookup is off', async () => {
  const outcome = async () => [(await cluster.send(token, ACCOUNTS)).status, (await cluster.review(token)).error];
  const rejected = (reason: string) => [401, expect.stringContaining(reason)];
  expect(await outcome()).toEqual([403, undefined]);
  await replaceSecret('another');
  expect(await outcome()).toEqual(rejected("Token does not match server's copy"));
  await cluster.admin(`${SECRETS}/s`, undefined, 'DELETE');
  expect(await outcome()).toEqual(rejected('Token has been invalidated'));
  await cluster.admin(SECRETS, secretWith(token));
  expect(await outcome()).toEqual([403, undefined]);
  await cluster.admin(`${ACCOUNTS}/app`, undefined, 'DELETE');
  expect(await outcome()).toEqual(rejected('serviceaccounts "app" not found'));
  await cluster.admin(ACCOUNTS, { metadata: { name: 'app' } });
  expect(await outcome()).toEqual(rejected(`does not match claim (${uid})`));
  await cluster.configure('--service-account-lookup=false');
  expect(await outcome()).toEqual([403, undefined]);
});

test('is rejected by another cluster, even without lookup', async () => {
  const other = await FlaggedCluster.create('--service-account-lookup=false', 'other', cluster.deployment);
  expect(await other.statuses(token)).toEqual([401]);
});

test.each([
  [{ sub: 'system:serviceaccount:kube-system:app' }, 'sub claim is invalid'],
  [{ 'kubernetes.io/serviceaccount/secret.name': '' }, 'secretName claim is missing'],
])('claims with %j are rejected', async (change, reason) => {
  const changed = await signToken(await cluster.tenant.config(), { ...(decodeJwt(token) as object), ...change });
  expect((await cluster.review(changed)).error).toBe(`[invalid bearer token, ${reason}]`);
});

test('bound tokens may have the legacy issuer', async () => {
  await cluster.configure('--service-account-issuer=kubernetes/serviceaccount');
  expect(await cluster.statuses(token, await cluster.token())).toEqual([200, 200]);
});

test('audit events name the Secret', async () => {
  const log = vi.spyOn(console, 'log').mockImplementation(() => undefined);
  await cluster.configure('--audit-log-mode=blocking', AUDITED);
  await cluster.statuses(token);
  await replaceSecret(token, { [INVALID_SINCE_LABEL]: '2020-01-01' });
  await cluster.statuses(token);
  await expect.poll(() => log.mock.calls.join()).toContain('legacy-token-invalidated":"s/default"');
  expect(log.mock.calls.join()).toContain('"authentication.k8s.io/legacy-token":"system:serviceaccount:default:app"');
  expect(log.mock.calls.join()).toContain('"authentication.k8s.io/legacy-token-manual-secret":"s"');
});
