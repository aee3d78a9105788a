import { expect, test } from 'vitest';
import { credentialsFor } from '../../../../src/apiserver/outbound/credentials.ts';
import type { ClientConfig } from '../../../../src/machinery/api/client-config.ts';

const names = ['a.example.com:8443', 'b.example.com', '*.example.com', '*.org:444', 'hook.ns.svc', '*.svc:8443', '*'];
const credentials = Object.fromEntries(names.map((name) => [name, { authorization: name }]));
const at = (url: string): ClientConfig => ({ url, caBundle: '' });
const service = (port: number, name = 'hook') => ({ ...at(''), service: { namespace: 'ns', name, path: '', port } });

test.each([
  [at('https://a.example.com:8443/x'), 'a.example.com:8443'],
  [at('https://a.example.com/x'), '*.example.com'],
  [at('https://b.example.com:443/x'), 'b.example.com'],
  [at('https://b.example.com:444/x'), '*'],
  [at('https://x.y.org:444'), '*.org:444'],
  [service(443), 'hook.ns.svc'],
  [service(8443), '*.svc:8443'],
  [service(443, 'other'), '*'],
])('what is shown to %j', (client, name) => {
  expect(credentialsFor(credentials, client)?.authorization).toBe(name);
  expect(credentialsFor({}, client)).toBeUndefined();
});
