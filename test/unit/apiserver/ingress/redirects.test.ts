import { expect, test } from 'vitest';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const on = (host: string, annotations: Record<string, string> = {}, namespace = 'default') => ({
  namespace,
  annotations,
  rules: [rule(host, '/')],
});
const locationOf = async (edge: MemoryEdge, url: string) => (await edge.visit(url)).headers.get('location');

test.each<Record<string, string>>([
  { 'permanent-redirect': 'https://www.example.com$request_uri' },
  { 'permanent-redirect': '$scheme://www.$host$request_uri' },
  { 'temporal-redirect': 'http://WWW.example.com/cart?a=1' },
  { 'rewrite-target': 'https://www.example.com/cart' },
])("%j leads to the other Ingress's name", async (annotations) => {
  const edge = await MemoryEdge.start();
  const www = await edge.ingress('www', on('www.example.com'));
  const { url, warnings } = await edge.ingress('bare', on('example.com', annotations));
  expect([await locationOf(edge, `${url}/cart?a=1`), warnings]).toEqual([`${www.url}/cart?a=1`, '']);
});

test("a pod's redirect leads to the name that serves the host best", async () => {
  const edge = await MemoryEdge.start();
  await edge.ingress('admin', { annotations: { 'auth-type': 'basic' }, rules: [rule('www.example.com', '/admin')] });
  await edge.ingress('canary', on('www.example.com', { canary: 'true' }));
  const www = await edge.ingress('www', on('www.example.com', { 'from-to-www-redirect': 'true' }));
  const { url } = await edge.ingress('login', on('login.example.com'));
  const headers = { location: 'https://www.example.com/a', refresh: '0; url=http://example.com/b' };
  edge.respond = () => new Response(null, { status: 302, headers });
  const { headers: kept } = await edge.visit(url);
  expect([kept.get('location'), kept.get('refresh')]).toEqual([`${www.url}/a`, `0; url=${www.url}/b`]);
});

test("a redirect never leads to another namespace's name", async () => {
  const edge = await MemoryEdge.start();
  await edge.namespace('other');
  await edge.ingress('www', on('www.example.com', {}, 'other'));
  const { url, warnings } = await edge.ingress(
    'bare',
    on('example.com', { 'permanent-redirect': 'https://www.example.com/' }),
  );
  expect(await locationOf(edge, url)).toBe('https://www.example.com/');
  expect(warnings).toContain('sends visitors out of the cluster to \\"www.example.com\\"');
});

test.each([
  ['example.com', 'https://www.$host$request_uri', true],
  ['old.example.com', 'https://new.example.com', true],
  ['example.co.uk', 'https://www.example.co.uk', true],
  ['example.co.uk', 'https://other.co.uk', false],
  ['example.com', 'https://github.com/example', false],
  ['example.com', 'https://$host/new', false],
  ['*.example.com', 'https://$host/new', false],
  ['example.com', '/new', false],
  ['', 'https://example.com', false],
])('on the host %j, a redirect to %s gets a warning: %s', async (host, target, isWarned) => {
  const edge = await MemoryEdge.start();
  const { warnings } = await edge.ingress('web', on(host, { 'permanent-redirect': target }));
  expect(warnings).toEqual(isWarned ? expect.stringContaining('out of the cluster') : '');
});
