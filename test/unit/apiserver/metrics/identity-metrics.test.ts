/** Metrics of certificates, impersonation and Pod Security. */
import { expect, test } from 'vitest';
import { CertificateMetrics } from '../../../../src/apiserver/metrics/certificate-metrics.ts';
import { Metrics } from '../../../../src/apiserver/metrics/metrics.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { authority } from '../../../support/authority.ts';
import { renderFamilies } from '../../../support/metrics.ts';

const linesOf = (text: string, prefix: string): string[] =>
  text.split('\n').flatMap((line) => (line.startsWith(prefix) ? [line.slice(prefix.length)] : []));
const scrape = async ({ call }: TestApp, prefix: string): Promise<string[]> =>
  linesOf((await call('GET', '/metrics')).body, prefix);

test('an issued certificate counts once, and as honoured if its lifetime is near the requested one', async () => {
  const metrics = new CertificateMetrics();
  const twoHours = { certificate: btoa((await authority('a')).certificate) };
  const issue = (signerName: string, expirationSeconds?: number, before: object = {}): void => {
    const request = { metadata: {}, spec: { signerName, expirationSeconds } };
    metrics.updated({ ...request, status: twoHours }, { ...request, status: { ...before } });
  };
  for (const seconds of [7200, 6600, 6500, undefined]) issue('kubernetes.io/a', seconds);
  issue('kubernetes.io/a', 7200, twoHours);
  issue('a.test/a', 600);
  expect(linesOf(renderFamilies(metrics.families()), 'apiserver_certificates_registry_csr_')).toEqual([
    'honored_duration_total{signerName="kubernetes.io/a"} 2',
    'requested_duration_total{signerName="kubernetes.io/a"} 3',
    'requested_duration_total{signerName="other"} 1',
  ]);
});

test('impersonation counts its attempts and their checks by mode', async () => {
  const metrics = new Metrics(new Date());
  const admin = await testApp([], undefined, {}, { metrics });
  const ann = await testApp([], undefined, {}, { metrics, loopback: { name: 'ann', groups: [], extra: {} } });
  for (const { call } of [admin, ann]) await call('GET', '/api', undefined, { 'impersonate-user': 'bob' });
  expect(await scrape(admin, 'apiserver_impersonation_attempts_total')).toEqual([
    '{decision="allowed",mode="user-info"} 1',
    '{decision="denied",mode=""} 1',
  ]);
  expect(await scrape(admin, 'apiserver_impersonation_authorization_attempts_duration_seconds_count')).toEqual([
    '{decision="allowed",mode="user-info"} 2',
    '{decision="denied",mode="user-info"} 1',
    '{decision="denied",mode="legacy"} 1',
  ]);
});

test('Pod Security has series before its first request', async () => {
  const app = await testApp();
  expect(await scrape(app, 'pod_security_exemptions_total')).toEqual(
    ['create', 'update'].flatMap((operation) =>
      ['controller', 'pod'].map((kind) => `{request_operation="${operation}",resource="${kind}",subresource=""} 0`),
    ),
  );
  expect(await scrape(app, 'pod_security_evaluations_total')).toHaveLength(2);
});
