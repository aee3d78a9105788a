/** What a webhook authorizer in `system` decides about owners and their clones. The webhook is a mock. */
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { AuthorizerError } from '../../../../../src/apiserver/authz/index.ts';
import { requireCopyAllowed } from '../../../../../src/management/lifecycle/clone/permission.ts';
import { CLUSTERS, Management, manifest } from '../support.ts';
import { rejected } from './support.ts';

const webhook = {
  timeout: '3s',
  subjectAccessReviewVersion: 'v1',
  failurePolicy: 'NoOpinion',
  cacheAuthorizedRequests: false,
  cacheUnauthorizedRequests: false,
  connection: { server: 'https://authz.test/check' },
};

let m: Management;
/** By verb. The webhook allows `create`, and has no opinion on the rest. */
let verdicts: Record<string, object | 'fails'> = {};

beforeAll(async () => {
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    const review = await new Request(url, init).json<{ spec: { resourceAttributes: { verb: string } } }>();
    const { verb } = review.spec.resourceAttributes;
    const status = verdicts[verb] ?? { allowed: verb === 'create' };
    return status === 'fails' ? new Response(null, { status: 400 }) : Response.json({ ...review, status });
  });
  m = await Management.start();
  const authorizers = [{ type: 'Webhook', name: 'policy', webhook }];
  await m.update('system', { settings: { staticTokens: 'ann,ann,', authorization: { authorizers } } });
  await m.create('live', {}, 'ann');
});
afterEach(() => {
  verdicts = {};
});

test("an authorizer's denial overrides ownership", async () => {
  const patch = (ttl: string) => m.call('PATCH', `${CLUSTERS}/live`, { spec: { ttl } }, 'ann');
  expect((await patch('1h')).status).toBe(200);
  verdicts = { patch: { allowed: false, denied: true, reason: 'frozen' } };
  expect(await patch('2h')).toMatchObject(rejected(403, 'frozen'));
  expect((await m.get('live')).spec.ttl).toBe('1h');
});

test('a copy waits for an authorizer that fails, and is not refused for good', async () => {
  const { body: clone } = await m.call('POST', CLUSTERS, manifest('copy', { from: 'live' }), 'ann');
  verdicts = { create: 'fails' };
  await expect(requireCopyAllowed(m.deployment, clone)).rejects.toBeInstanceOf(AuthorizerError);
  verdicts = {};
  await expect(requireCopyAllowed(m.deployment, clone)).resolves.toBeUndefined();
});
