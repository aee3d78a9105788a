import * as v from 'valibot';
import { expect, test } from 'vitest';
import { ClaimsMapper } from '../../../../src/apiserver/authn/jwt/user.ts';
import { jwtAndAnonymous } from '../../../../src/apiserver/config/authn/jwt.ts';
import { compileMatchCondition, matchesReview } from '../../../../src/apiserver/config/authz/webhook-match.ts';

const text = 'a'.repeat(1_000_000);
/** Takes less than half of the work limit. */
const reading = (value: string): string => `lists.range(400).all(i, size(${value}) > 0)`;

test("an issuer's expressions share one work limit", () => {
  const userOf = (rules: number) => (): string => {
    const issuer = {
      issuer: { url: 'https://issuer.test', audiences: ['a'] },
      claimMappings: { username: { expression: '"someone"' } },
      claimValidationRules: Array.from({ length: rules }, () => ({ expression: reading('claims.text') })),
    };
    return new ClaimsMapper(v.parse(jwtAndAnonymous.jwt, [issuer])[0]!).userOf({ text }).name;
  };
  expect(userOf(1)()).toBe('someone');
  expect(userOf(5)).toThrow('work limit exceeded');
});

test("an authorizer's conditions share one work limit", () => {
  const condition = compileMatchCondition(reading('request.user'));
  expect(matchesReview([condition], { user: text })).toEqual({ matches: true });
  expect(matchesReview(Array(5).fill(condition), { user: text })).toEqual({
    error: expect.stringContaining('work limit exceeded'),
  });
});
