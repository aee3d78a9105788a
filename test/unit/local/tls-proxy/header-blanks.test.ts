import { expect, test } from 'vitest';
import { refusal, withoutBlanks } from '../../../../src/local/tls-proxy/request-head.ts';

test.each([
  ['authorization', 'Bearer ', 'Bearer'],
  ['authorization', '\tBearer  token ', 'Bearer  token'],
  ['user-agent', 'client/1 ', 'client/1'],
  ['impersonate-group', 'admins ', 400],
  ['x-remote-user', ' bob', 400],
])('over HTTP/2, %s: %j gives %j', (name, value, expected) => {
  const field = withoutBlanks({ name, value });
  expect(refusal({ method: 'GET', path: '/', host: 'a', fields: [field] })?.status ?? field.value).toBe(expected);
});
