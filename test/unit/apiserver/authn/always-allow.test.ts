import { expect, it } from 'vitest';
import { testApp } from '../../../support/app.ts';

it.each([
  [['AlwaysAllow'], [], [401, 401]],
  [['RBAC', 'AlwaysAllow'], [], [401, 401]],
  [['AlwaysAllow'], [{ path: '/version' }], [200, 401]],
  [['AlwaysDeny'], [], [403, 403]],
])('anonymous requests under %j with the conditions %j get %j', async (types, conditions, statuses) => {
  const settings = {
    authentication: { anonymous: { enabled: true, conditions } },
    authorization: { authorizers: types.map((type) => ({ type, name: type.toLowerCase() })) },
  };
  const { call } = await testApp([], undefined, settings, { loopback: undefined as never });
  const responses = [await call('GET', '/version'), await call('GET', '/api/v1/secrets')];
  expect(responses.map(({ status }) => status)).toEqual(statuses);
});
