import { expect, test } from 'vitest';
import { planIngress } from '../../../../src/apiserver/ingress/plan.ts';
import { summarizeService } from '../../../../src/apiserver/ingress/services.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { backend, nginxAnnotations } from '../../../support/ingress.ts';

interface Given {
  annotations?: Record<string, string>;
  spec?: object;
  service?: { annotations?: Record<string, string>; spec?: object; slices?: object[] };
}

function plan({ annotations = {}, spec, service = {} }: Given) {
  const metadata = { namespace: 'default', name: 'web' };
  const web = {
    metadata: { ...metadata, annotations: service.annotations },
    spec: { ports: [{ port: 80 }], ...service.spec },
  };
  const ingress = {
    metadata: { ...metadata, annotations: nginxAnnotations(annotations) },
    spec: { defaultBackend: backend('web'), ...spec },
  };
  return planIngress(
    ingress as KubeObject,
    new Map([['web', summarizeService(web as KubeObject, (service.slices ?? []) as KubeObject[])]]),
  );
}

const paths = (...all: string[]) => ({
  rules: [
    { http: { paths: all.map((path) => ({ path, pathType: 'ImplementationSpecific', backend: backend('web') })) } },
  ],
});

test('what is honored, already true or meant for others gives no problem', () => {
  const annotations = {
    affinity: 'cookie',
    'affinity-mode': 'persistent',
    'session-cookie-name': 'route',
    'session-cookie-max-age': '60',
    'session-cookie-expires': '90',
    'session-cookie-samesite': 'Lax',
    'backend-protocol': 'HTTPS',
    'ssl-redirect': 'true',
    'proxy-body-size': '0',
    'ingress.kubernetes.io/ssl-redirect': 'true',
    'kubernetes.io/ingress.class': 'gunwale',
    'cert-manager.io/cluster-issuer': 'acme',
    'meta.helm.sh/release-name': 'web',
    'example.com/author': 'ann',
  };
  const { problems, defaultRoute } = plan({ annotations });
  expect(problems).toEqual([]);
  expect(defaultRoute!.options).toMatchObject({
    scheme: 'https',
    affinityCookie: { name: 'route', attributes: 'Max-Age=60; Path=/; Secure; HttpOnly; SameSite=Lax' },
  });
});

test.each<[Given, RegExp]>([
  [{ annotations: { 'limit-rps': '5' } }, /^UnsupportedAnnotation: .*limit-rps" is ignored$/],
  [{ annotations: { 'limit-whitelist': '10.0.0.0/8' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'whitelist-source-range': '0.0.0.0/0' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'enable-modsecurity': 'false' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'configuration-snippet': 'more_set_headers "A: b";' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'configuration-snippet': 'more_set_headers "X-Frame-Options: deny";' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'server-snippet': 'rewrite ^/$ /auth/ redirect;' } }, /^UnsupportedAnnotation/],
  [
    { annotations: { 'ingress.kubernetes.io/content-security-policy': "default-src 'self'" } },
    /^UnsupportedAnnotation/,
  ],
  [{ service: { annotations: { 'service.alpha.kubernetes.io/app-protocols': '{}' } } }, /^UnsupportedAnnotation/],
  [{ service: { spec: { sessionAffinityConfig: { clientIP: { timeoutSeconds: 60 } } } } }, /does not expire/],
  [{ annotations: { constructor: 'x' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'session-cookie-name': 'without-affinity' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'ingress.kubernetes.io/canary': 'true' } }, /traffic is not split/],
  [{ annotations: { 'alb.ingress.kubernetes.io/target-type': 'ip' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'gunwale.dev/serve-unprotect': 'true' } }, /^UnsupportedAnnotation/],
  [{ annotations: { 'use-regex': 'yes' } }, /^InvalidAnnotation: .*"true" or "false"/],
  [{ annotations: { 'backend-protocol': 'GRPC' } }, /only HTTP\/1.1/],
  [{ annotations: { 'upstream-hash-by': '$client_ip' } }, /\$client_ip is not supported/],
  [{ annotations: { 'rewrite-target': '/a\r\nb: c' } }, /^InvalidAnnotation/],
  [{ annotations: { 'rewrite-target': `/${'a'.repeat(3_000)}` } }, /exceeds 2048/],
  [{ annotations: { 'use-regex': 'true' }, spec: paths('/((?!api).*)') }, /^InvalidPath: .*RE2/],
  [{ spec: paths('/*') }, /matched literally/],
  [{ spec: paths('/a', '/a') }, /is repeated/],
  [{ spec: { tls: [{ secretName: 'own' }] } }, /spec.tls is ignored/],
  [{ spec: { defaultBackend: backend('wbe') } }, /^ServiceNotFound: the Service "wbe"/],
  [{ spec: { defaultBackend: backend('web', 'https') } }, /^PortNotFound: .*no TCP port https/],
  [{ spec: { defaultBackend: { resource: { kind: 'Bucket', name: 'b' } } } }, /only Services/],
  [{ service: { spec: { type: 'ExternalName' } } }, /ExternalName/],
  [{ service: { spec: { ports: [{ port: 80, appProtocol: 'kubernetes.io/h2c' }] } } }, /h2c/],
  [{ service: { slices: [{ ports: [{ port: 80 }], endpoints: [{ addresses: ['192.0.2.1'] }] }] } }, /not pods/],
  [
    { service: { annotations: { 'traefik.ingress.kubernetes.io/service.sticky.cookie': 'true' } } },
    /of the Service "web" is ignored/,
  ],
])('%j is reported, and the Ingress is served', (given, expected) => {
  const { problems, protection } = plan(given);
  expect([problems.map(({ reason, message }) => `${reason}: ${message}`), protection]).toEqual([
    [expect.stringMatching(expected)],
    undefined,
  ]);
});

test.each<Given>([
  ...Object.entries({
    'auth-type': 'basic',
    'auth-url': 'https://secret-value.example',
    'auth-tls-secret': 'default/ca',
    'whitelist-source-range': '10.0.0.0/8',
    'denylist-source-range': '0.0.0.0/0',
    'enable-modsecurity': 'true',
    'server-snippet': 'location /metrics { deny all; }',
    'configuration-snippet': 'if ($a) { return  403; }',
    'ingress.kubernetes.io/auth-type': 'basic',
    'traefik.ingress.kubernetes.io/router.middlewares': 'default-sso@kubernetescrd',
    'alb.ingress.kubernetes.io/scheme': 'internal',
    'alb.ingress.kubernetes.io/inbound-cidrs': '10.0.0.0/8',
    'nginx.org/location-snippets': 'if ($cookie_user = "") { return 302 /login; }',
    'haproxy-ingress.github.io/config-backend': 'http-request deny if { path /admin }',
    'traefik.ingress.kubernetes.io/router.tls.options': 'default-mtls@kubernetescrd',
    'appgw.ingress.kubernetes.io/use-private-ip': 'true',
    'alb.ingress.kubernetes.io/conditions.web': '[{"field":"source-ip"}]',
    'alb.ingress.kubernetes.io/security-group-prefix-lists': 'pl-1',
    'haproxy.org/allow-list': '10.0.0.0/8',
    'nginx.org/basic-auth-secret': 'users',
    'ingress.pomerium.io/allowed_users': '["ann"]',
  }).map((entry) => ({ annotations: Object.fromEntries([entry]) })),
  { service: { annotations: { 'konghq.com/plugins': 'key-auth' } } },
])('%j is a protection, unless the author waives it', (given) => {
  const { protection, problems } = plan(given);
  expect(problems).toEqual([{ reason: 'ProtectionNotEnforced', message: expect.stringContaining(protection!) }]);
  expect(problems[0]!.message).not.toContain('secret-value');
  const waived = plan({ ...given, annotations: { ...given.annotations, 'gunwale.dev/serve-unprotected': 'true' } });
  expect([waived.protection, waived.problems.length]).toEqual([undefined, 1]);
});

test('many problems are cut short, and a protection stays first', () => {
  const annotations = {
    ...Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`a${i}`, 'x'])),
    'auth-type': 'basic',
  };
  const { problems } = plan({ annotations });
  expect([problems.length, problems[0]!.reason, problems.at(-1)!.message]).toEqual([
    17,
    'ProtectionNotEnforced',
    '85 further problems are not listed',
  ]);
});
