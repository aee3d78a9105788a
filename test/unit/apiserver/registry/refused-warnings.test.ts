import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';

const old = { nodeSelector: { 'beta.kubernetes.io/os': 'linux' }, containers: [{ name: 'c', image: 'i' }] };
const template = { metadata: { labels: { a: 'b' } }, spec: old };
const deployment = { metadata: { name: 'd' }, spec: { selector: { matchLabels: { a: 'b' } }, template } };

test.each([
  ['where the namespace is missing', 'none', deployment, 404, 0],
  ['where the namespace is missing, but of its body', 'none', { ...deployment, odd: 1 }, 404, 1],
  ['of what is made', 'default', deployment, 201, 1],
  ['of what is there already', 'default', deployment, 409, 1],
])('a create is warned %s as upstream does', async (_, namespace, body, status, count) => {
  const { call } = await testApp();
  const path = `/apis/apps/v1/namespaces/${namespace}/deployments`;
  if (status === 409) await call('POST', path, body);
  const answer = await call('POST', path, body);
  const warnings = answer.headers.get('warning')?.match(/299 - /g) ?? [];
  expect([answer.status, warnings.length]).toEqual([status, count]);
});
