import 'reflect-metadata';
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { expect, onTestFinished, test } from 'vitest';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { newKey } from '../support/pki.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { handshake, issue, putPair } from '../support/tls.ts';
import { Api, until } from './api.ts';
import { kubectlIn } from './cli/checkout.ts';
import { gunwale, outputOf } from './cli/run.ts';

async function start(folder: string, line: string): Promise<StartedCluster> {
  const server = await startLocalCluster(line.replaceAll('DIR', folder).split(' '), folder);
  onTestFinished(async () => void (await server.stop()));
  return server;
}

test('with two ranges and an own CA; at the next start the stored range counts', async () => {
  const folder = temporaryFolder();
  const corp = await issue('CN=corp', { ca: true, key: newKey('RSA') });
  putPair(join(folder, 'data/pki/ca'), corp);
  const create = async ({ run }: StartedCluster, name: string, ipFamilyPolicy: string): Promise<string[]> => {
    const service = { metadata: { name }, spec: { ipFamilyPolicy, ports: [{ port: 80 }] } };
    return (await new Api(run().kubeconfig).post('/api/v1/namespaces/default/services', service)).json.spec.clusterIPs;
  };
  const first = await start(folder, '--service-cluster-ip-range=fd00:10::/112,10.0.0.0/24');
  expect((await create(first, 'a', 'RequireDualStack')).join()).toMatch(/^fd00:10::\w+,10\.0\.0\.\d+$/);
  expect(first.output()).not.toMatch(/Note|Warning/);
  await first.stop();

  const second = await start(folder, '--service-cluster-ip-range=fd00:52::/112,10.0.0.0/24 --tls-san=api.example');
  expect(second.output()).toContain('from the stored ServiceCIDR "kubernetes", fd00:10::/112,10.0.0.0/24.');
  expect((await create(second, 'b', 'SingleStack')).join()).toMatch(/^fd00:10::\w+$/);
  for (const name of ['fd00:10::1', 'api.example'])
    await kubectlIn(folder, 'data/kubeconfig', `--tls-server-name=${name}`, 'get', '--raw=/version');
  expect(await handshake(second.run().port, { ca: corp.cert })).toMatchObject({ authorized: true });
  expect((await new Api(second.run().kubeconfig).get('/flagz', { accept: 'text/plain' })).text).toContain(
    '\ntls-san=[api.example]\n',
  );
});

/** Returns the issuer of the certificate. */
async function requestCertificate(api: Api, name: string): Promise<string> {
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = (await crypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify'])) as CryptoKeyPair;
  const request = await Pkcs10CertificateRequestGenerator.create({ name: `CN=${name}`, keys, signingAlgorithm });
  const path = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
  const spec = { signerName: 'kubernetes.io/kube-apiserver-client', usages: ['client auth'] };
  await api.post(path, { metadata: { name }, spec: { ...spec, request: btoa(request.toString('pem')) } });
  await api.merge(`${path}/${name}/approval`, { status: { conditions: [{ type: 'Approved', status: 'True' }] } });
  const issued = async (): Promise<string> => (await api.get(`${path}/${name}`)).json.status.certificate;
  await until(async () => (await issued()) !== undefined, 'a certificate');
  return new X509Certificate(atob(await issued())).issuer;
}

test('files are reloaded under an open watch, and outlast the process', async () => {
  const folder = temporaryFolder();
  const [corp, next] = [await issue('CN=corp', { ca: true }), await issue('CN=next', { ca: true })];
  putPair(join(folder, 'ca'), corp);
  const serve = async (name: string, names: string[], chain: string): Promise<void> => {
    const { cert, key } = await issue(`CN=${name}`, { by: corp, names });
    putPair(join(folder, 'tls'), { cert: cert + chain, key });
  };
  await serve('old', ['127.0.0.1'], corp.cert);
  const { run, output } = await start(
    folder,
    '--tls-cert-file=DIR/tls.crt --tls-private-key-file=DIR/tls.key --client-ca-file=DIR/ca.crt --cluster-signing-cert-file=DIR/ca.crt --cluster-signing-key-file=DIR/ca.key',
  );
  expect(output()).toContain('it lacks 10.0.0.1');
  const admin = new Api(run().kubeconfig);
  const users = [corp, next].map(async (by, index) => {
    const path = join(folder, `user${index}`);
    writeFileSync(path, kubeconfig(run().url, corp.cert, await issue('CN=user', { by })));
    return new Api(path);
  });
  const codes = (): Promise<unknown[]> =>
    Promise.all(users.map(async (user) => (await (await user).get('/api').catch(() => undefined))?.code));
  expect(await codes()).toEqual([200, 401]);
  expect(await requestCertificate(admin, 'a')).toBe('CN=corp');
  const watch = await admin.watch('/api/v1/namespaces?fieldSelector=metadata.name=later');
  const published = await admin.watch(
    '/api/v1/namespaces/kube-system/configmaps?fieldSelector=metadata.name=extension-apiserver-authentication',
  );

  putPair(join(folder, 'ca'), next);
  await until(() => output().includes('Reloaded'), 'the reload', output);
  expect((await published.count(2))[1]!.object.data['client-ca-file']).toContain(next.cert);
  expect(await codes()).toEqual([401, 200]);
  expect(await requestCertificate(admin, 'b')).toBe('CN=next');
  await admin.namespace('later');
  await watch.count(1);

  process.kill(run().processes.api!, 'SIGKILL');
  await until(async () => (await codes()).join() === '401,200', 'the new process', output);

  await serve('new', ['api.example'], '');
  await until(() => /Reloaded \S+tls.crt/.test(output()), 'the new certificate', output);
  expect(await handshake(run().port)).toMatchObject({ name: 'new' });
  const cli = (line: string): Promise<string> => outputOf(gunwale([...line.split(' '), '--data=data'], folder));
  await cli(`cluster create a --root-ca-file=${folder}/ca.crt`);
  writeFileSync(join(folder, 'a'), await cli('cluster kubeconfig a'));
  const roots = async (path: string): Promise<string> =>
    (await kubectlIn(folder, path, 'get', 'cm/kube-root-ca.crt', '-ojsonpath={.data.ca\\.crt}')).trim();
  expect(await roots('a')).toBe(next.cert.trim());
  const served = readFileSync(join(folder, 'tls.crt'), 'utf8').trim();
  await until(async () => (await roots('data/kubeconfig')).includes(served), 'the new kube-root-ca.crt');
  await kubectlIn(folder, 'data/kubeconfig', 'get', 'namespace/later');
  await kubectlIn(folder, 'data/kubeconfig', '--tls-server-name=api.example', 'get', '--raw=/version');
});
