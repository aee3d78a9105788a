import { beforeAll, expect, test } from 'vitest';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { Caller } from './credential-support.ts';

let api: Caller;

beforeAll(async () => {
  api = new Caller(await memoryDeployment());
  await api.deployment.create('default', { staticTokens: 'static,sam,1,dev\n' });
});

test.each([
  ['https://test/', '/console/'],
  ['https://test/console', '/console/'],
  ['https://test/clusters/system/', '/console/'],
  ['https://test/clusters/pr-42', '/console/#/clusters/pr-42'],
  ['https://test/clusters/pr-42/console/', '/console/#/clusters/pr-42'],
  ['https://pr-42.localhost:8443/', '//localhost:8443/console/#/clusters/pr-42'],
  ['https://test/console/', null],
  ['https://test/api', null],
])('a browser at %s is sent to %s, and other clients are not', async (url, location) => {
  const locationOf = async (headers: Record<string, string>) =>
    (await api.deployment.fetch(new Request(url, { headers }))).headers.get('location');
  expect(await locationOf({ 'sec-fetch-dest': 'document' })).toBe(location);
  expect(await locationOf({ accept: 'text/html' })).toBeNull();
  expect(await locationOf({ 'sec-fetch-dest': 'document', authorization: 'Bearer static' })).toBeNull();
});
