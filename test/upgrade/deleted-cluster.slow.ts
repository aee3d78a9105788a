/** A cluster that a release saved and deleted comes back after the upgrade. */
import 'reflect-metadata';
import { execFileSync } from 'node:child_process';
import { KeyObject } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { findKubectl } from '../runner/kubectl.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { ClusterApi, CORE, command, create, populate } from './support.ts';

const REQUESTS = '/apis/certificates.k8s.io/v1/certificatesigningrequests';

/** The fields of a kubeconfig's user, with a certificate that the cluster's CA signed. */
async function clientCertificate(api: ClusterApi): Promise<object> {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = (await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as CryptoKeyPair;
  const csr = await Pkcs10CertificateRequestGenerator.create({ name: 'CN=carol', keys, signingAlgorithm: algorithm });
  const key = KeyObject.from(keys.privateKey as never).export({ type: 'pkcs8', format: 'pem' });
  const request = btoa(csr.toString('pem'));
  const spec = { request, signerName: 'kubernetes.io/kube-apiserver-client', usages: ['client auth'] };
  await create(api, REQUESTS, { metadata: { name: 'carol' }, spec });
  await api.merge(`${REQUESTS}/carol/approval`, { status: { conditions: [{ type: 'Approved', status: 'True' }] } });
  const certificate = async (): Promise<unknown> => (await api.get(`${REQUESTS}/carol`)).json.status.certificate;
  await expect.poll(certificate, { timeout: 30_000 }).toBeDefined();
  return { 'client-certificate-data': await certificate(), 'client-key-data': btoa(String(key)) };
}

test.each([
  ['0.2.0', RELEASE_0_2_0],
  ['0.3.0', RELEASE_0_3_0],
  ['0.4.0', RELEASE_0_4_0],
])(
  'a backup of release %s brings back a deleted cluster with its credentials',
  async (_, commit) => {
    const root = releaseFolder(commit);
    let server = await startLocalCluster([], undefined, root);
    const { folder } = server;
    onTestFinished(async () => {
      await server.stop();
      rmSync(folder, { recursive: true, force: true });
    });
    const [admin, other] = [join(folder, 'admin.kubeconfig'), join(folder, 'other.kubeconfig')];
    await command(server, ['cluster', 'create', 'dev', '--watch-limit=500', '--kubernetes-version=1.37'], root);
    writeFileSync(admin, await command(server, ['cluster', 'kubeconfig', 'dev'], root));
    const token = await populate(new ClusterApi(admin));
    const certificate = await clientCertificate(new ClusterApi(admin));
    const specOf = async (project?: string): Promise<unknown> =>
      JSON.parse(await command(server, ['cluster', 'get', 'dev', '-o', 'json'], project)).spec;
    const spec = await specOf(root);
    await command(server, ['backup', 'save', 'all.backup'], root);
    await command(server, ['cluster', 'delete', 'dev'], root);
    const restore = ['backup', 'restore', 'all.backup', '--cluster=dev'];
    const dryRun = () => command(server, [...restore, '--dry-run']);
    if (commit === RELEASE_0_4_0) await dryRun();
    else {
      await expect(command(server, restore)).rejects.toThrow('upgrade the server');
      await expect(dryRun()).rejects.toThrow('cannot check a restore');
    }

    const port = String(server.run().port);
    await server.stop();
    server = await startLocalCluster(['--port', port], folder);
    await command(server, restore);

    expect(await specOf()).toEqual(spec);
    const kubectl = (kubeconfig: string, ...args: string[]): string =>
      execFileSync(findKubectl(), ['--kubeconfig', kubeconfig, '--cache-dir', join(folder, 'cache'), ...args], {
        encoding: 'utf8',
      });
    expect(kubectl(admin, 'get', '-n', 'kept', 'secret', 'reader', '-o', 'jsonpath={.data.binary}')).toBe('AP8A/w==');
    const whoAmI = (user: object): string => {
      const config = parse(readFileSync(admin, 'utf8'));
      writeFileSync(other, stringify({ ...config, users: [{ ...config.users[0], user }] }));
      return kubectl(other, 'auth', 'whoami', '-o', 'jsonpath={.status.userInfo.username}');
    };
    expect([whoAmI({ token }), whoAmI(certificate)]).toEqual(['system:serviceaccount:kept:reader', 'carol']);
    await create(new ClusterApi(admin), `${CORE}/secrets`, { metadata: { name: 'later' } });
  },
  300_000,
);
