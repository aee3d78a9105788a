import { expect, test } from 'vitest';
import { compileMatchCondition, matchesReview } from '../../../../src/apiserver/config/authz/webhook-match.ts';
import { expressionLimitError } from '../../../../src/apiserver/config/expression-limits.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { withGates } from '../../../../src/machinery/api/features.ts';
import type { Release } from '../../../../src/machinery/api/releases.ts';
import { ExpressionCompiler } from '../../../../src/machinery/cel/expressions.ts';
import { validateRules } from '../../../../src/machinery/extensions/rule-validation.ts';
import type { Structural } from '../../../../src/machinery/meta/structural.ts';

const under = <T>(kubernetesVersion: Release, work: () => T): T => withGates({ kubernetesVersion }, work);

test.each([
  ['1.36', true, false],
  ['1.37', false, false],
  ['1.37', true, true],
] as const)('in %s, with stored=%s, `includes` compiles: %s', (release, stored, compiles) => {
  const compiler = new ExpressionCompiler({ params: false, composed: false, stored });
  const { error } = under(release, () => compiler.compile('[1].includes(1)', ['bool'], false));
  expect(error).toEqual(compiles ? undefined : expect.stringContaining("undeclared reference to 'includes'"));
});

test.each([
  ['request.groups.includes("dev")', true],
  ['request.groups.includes("de")', false],
  ['request.user.includes("ann")', true],
  ['request.user.includes("an")', false],
  ['"abc".indexOf("", 9) == 3', true],
])('%s, compiled for 1.37, is %s outside of its gates too', (source, matches) => {
  const condition = under('1.37', () => compileMatchCondition(source));
  expect(matchesReview([condition], { user: 'ann', groups: ['dev'] })).toEqual({ matches });
});

test("the expressions of settings are checked for the settings' release", () => {
  const issuer = {
    issuer: { url: 'https://a.test', audiences: ['a'] },
    claimMappings: { username: { expression: 'claims.`user-name`' } },
    claimValidationRules: [{ expression: 'claims.roles.includes("dev")' }],
  };
  const settings = (kubernetesVersion: Release) => ({ kubernetesVersion, authentication: { jwt: [issuer] } });
  const load = (release: Release) =>
    parseConfig(JSON.stringify({ tenant: { uid: 'a', name: 'a', replicas: [1] }, ...settings(release) }));
  expect(load('1.37').authentication.jwt).toHaveLength(1);
  expect(expressionLimitError(settings('1.37'))).toBeUndefined();
  expect(() => load('1.36')).toThrow('compilation failed');
  expect(expressionLimitError(settings('1.36'))).toContain('compilation failed');
});

test('compiled rules do not survive a change of release', () => {
  const schema: Structural = {
    type: 'object',
    'x-kubernetes-validations': [{ rule: '{"a-b": 1}.`a-b` == 1' }],
  };
  const causes = (release: Release) => under(release, () => validateRules(schema, {}, undefined, [])).length;
  expect((['1.36', '1.37', '1.36'] as const).map(causes)).toEqual([1, 0, 1]);
});
