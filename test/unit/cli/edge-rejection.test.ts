import { expect, test } from 'vitest';
import { anonymize } from '../../../src/cli/doctor/anonymize.ts';
import { edgeRejection } from '../../../src/cli/shared/edge-rejection.ts';

test.each([
  [{ location: 'https://team.cloudflareaccess.com/login' }, '', /bypass policy/],
  [{ location: '/cdn-cgi/access/login' }, '', /bypass policy/],
  [{}, '<html><title>Error ・ Cloudflare Access</title>', /bypass policy/],
  [{ 'cf-mitigated': 'challenge' }, '', /Bot Fight Mode/],
  [{}, 'error code: 1010', /Browser Integrity Check/],
  [{}, '<h1>\n <span data-translate="error">Error</span>\n <span>1103</span></h1>', /spending limit/],
  [{}, '{"error_code": 1020}', /firewall rule/],
])('%j %j has a remedy', (headers, body, remedy) => {
  expect(edgeRejection(headers, body)).toMatch(remedy);
});

test.each([
  [{ location: 'https://cloudflareaccess.com.example.test/' }, ''],
  [{}, 'error code: 1042'],
  [{}, 'error 10100'],
])('%j %j is left to the caller, which may wait for it to pass', (headers, body) => {
  expect(edgeRejection(headers, body)).toBeUndefined();
});

test.each([
  ['https://k8s.example.com:6443/console/ is down', 'https://[host]/console/ is down'],
  [
    "Host: a.b.workers.dev. is not in the cert's altnames: DNS:*.x.co.uk",
    "Host: [host]. is not in the cert's altnames: DNS:[host]",
  ],
  [
    'connect ECONNREFUSED 10.1.2.3:443, 2001:db8::1 and ENOTFOUND build',
    'connect ECONNREFUSED [host], [host] and ENOTFOUND [host]',
  ],
  ['getaddrinfo ENOTFOUND corpproxy, DNS:intranet', 'getaddrinfo ENOTFOUND [host], DNS:[host]'],
  ["(Host: a.b. is not cert's CN: My Corp)", "(Host: [host]. is not cert's CN: [host])"],
  ['jane@example.com; below xn--bcher-kva.xn--p1ai: no', '[host]; below [host]: no'],
])('a report for others turns %j into %j', (text, expected) => {
  expect(anonymize(text, ['build'])).toBe(expected);
});

test('a report for others keeps figures, files and API groups', () => {
  const text = 'system:admin waited 0.5 s on 1.36.8: pass operator.kubeconfig, -l gunwale.dev/doctor=1 on workers.dev.';
  expect(anonymize(text, [])).toBe(text);
});
