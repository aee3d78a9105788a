import { beforeAll, expect, test, vi } from 'vitest';
import { ClaimsMapper } from '../../../../src/apiserver/authn/jwt/user.ts';
import { compileMatchCondition, matchesReview } from '../../../../src/apiserver/config/authz/webhook-match.ts';
import { expressionLimitError } from '../../../../src/apiserver/config/expression-limits.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { Management } from '../../management/lifecycle/support.ts';

const tooLarge = (value: string): string => `${value}.matches("${'a{1000}'.repeat(60)}")`;
const issuer = (name: string, ...rules: string[]): object => ({
  issuer: { url: `https://${name}.test`, audiences: ['a'] },
  claimMappings: { username: { expression: 'claims.email' } },
  claimValidationRules: rules.map((expression) => ({ expression })),
});
const VERIFIED = 'claims.email_verified == true';
const OVER = issuer('over', `${VERIFIED} && ${tooLarge('claims.email')}`);
const FINE = issuer('fine', VERIFIED);
const authentication = (...jwt: object[]): { authentication: object } => ({ authentication: { jwt } });
const load = (settings: object): ReturnType<typeof parseConfig> =>
  parseConfig(JSON.stringify({ tenant: { uid: 'a', name: 'a', replicas: [1] }, ...settings }));
const claims = { email: 'a@a.test', email_verified: true };

let m: Management;
beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  m = await Management.start();
});

test('a stored expression beyond a limit fails only the tokens of its issuer', () => {
  const [over, fine] = load(authentication(OVER, FINE)).authentication.jwt.map((jwt) => new ClaimsMapper(jwt));
  expect(() => over!.userOf(claims)).toThrow('is too large');
  expect(fine!.userOf(claims).name).toBe('a@a.test');
});

test("a stored condition beyond a limit is an error of the authorizer's, unless another one is false", () => {
  const [over, no] = [tooLarge('request.user'), 'false'].map(compileMatchCondition);
  expect(matchesReview([over!], {})).toEqual({ error: expect.stringContaining('is too large') });
  expect(matchesReview([over!, no!], {})).toEqual({ matches: false });
  const webhook = { matchConditions: [{ expression: over!.source }] };
  expect(expressionLimitError({ authorization: { authorizers: [{ webhook }] } })).toMatch(
    /^authorization.authorizers\[0\].webhook.matchConditions\[0\].expression: .* is too large/,
  );
});

test('stored expressions that exceed the limit only together keep working', () => {
  const rules = Array.from({ length: 130 }, (_, i) => `claims.email != "${i}${'x'.repeat(20_000)}"`);
  const settings = authentication(issuer('many', VERIFIED, ...rules));
  expect(expressionLimitError(settings)).toContain('work limit exceeded');
  expect(new ClaimsMapper(load(settings).authentication.jwt[0]!).userOf(claims).name).toBe('a@a.test');
});

test('an invalid expression does not load', () => {
  expect(() => load(authentication(issuer('bad', '1 +')))).toThrow('compilation failed');
});

test('"default" refuses a new expression beyond a limit, and keeps a stored one', async () => {
  const put = (settings: object): ReturnType<Management['call']> =>
    m.call('PUT', '/gunwale/v1/clusters/default', { settings });
  expect((await put(authentication(OVER))).body.message).toContain('is too large');
  const tenant = (await m.deployment.find('default'))!;
  await tenant.updateSettings((stored) => ({ ...stored, settings: authentication(OVER, FINE) }));
  expect((await m.call('GET', '/api/v1/namespaces')).status).toBe(200);
  expect((await put({ eventTTLSeconds: 60 })).status).toBe(200);
  expect((await put(authentication(OVER))).status).toBe(200);
  expect((await put(authentication(OVER, issuer('copy', tooLarge('claims.sub'))))).status).toBe(400);
});
