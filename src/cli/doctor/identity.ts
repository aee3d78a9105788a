/** Checks of authentication. */
import { KeyObject, webcrypto } from 'node:crypto';
import { type Client, ignoreStatus } from '../shared/client.ts';
import { retry } from '../shared/retry.ts';
import { clusterAt } from '../shared/target.ts';
import type { Check, Session } from './session.ts';

const REQUESTS = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const CERTIFICATE_USER = 'gunwale:doctor';
/** The shortest lifetime that the API allows. */
const CERTIFICATE_SECONDS = 600;

async function whoAmI(client: Client): Promise<string> {
  const path = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  return (await client.json<{ status: { userInfo: { username: string } } }>('POST', path, {})).status.userInfo.username;
}

const undefinedIfDenied = ignoreStatus(401, 403);

export const authentication: Check = async ({ client, id }) => {
  const user = await whoAmI(client).catch(undefinedIfDenied);
  if (user === undefined || user === 'system:anonymous')
    throw new Error(
      "the kubeconfig's token or certificate was not accepted: gunwale deploy or start writes a current one",
    );
  // The selector matches nothing, so no Secret is read even if access is open.
  const secrets = `/api/v1/namespaces/default/secrets?fieldSelector=metadata.name%3Dgunwale-doctor-${id}`;
  for (const [who, authorization] of [
    ['an anonymous request', ''],
    ['an invalid token', `Bearer invalid-${id}`],
  ]) {
    const response = await client.withCredentials({ authorization }).text('GET', secrets).catch(undefinedIfDenied);
    if (response !== undefined)
      throw new Error(`${who} may list Secrets: check --authorization-mode and the role bindings`);
  }
  return `${user}; anonymous requests and invalid tokens cannot list Secrets`;
};

export const clientCertificates: Check = async (session) => {
  const user = await whoAmI(session.client.withCredentials({ identity: await issueCertificate(session) })).catch(
    undefinedIfDenied,
  );
  if (user === CERTIFICATE_USER) return 'a certificate issued by the cluster authenticates';
  throw new Error(
    'a certificate issued by the cluster did not authenticate: enable mTLS for this host in Cloudflare and deploy with --client-certificates',
  );
};

export const clientCertificatesIfEnabled: Check = async (session) => {
  const { identity, server } = session.client.target;
  const info = clusterAt(server) === 'default' ? await session.deployment() : undefined;
  const enabled = identity !== undefined || info?.clientCertificates;
  if (enabled) return clientCertificates(session);
  return { skipped: enabled === false ? 'not enabled on this deployment' : 'pass --client-certificates to test them' };
};

async function issueCertificate(session: Session): Promise<{ certificate: string; key: string }> {
  const { client, timeoutMs } = session;
  const { request, key } = await signingRequest();
  const spec = {
    request,
    signerName: 'kubernetes.io/kube-apiserver-client',
    usages: ['client auth'],
    expirationSeconds: CERTIFICATE_SECONDS,
  };
  const created = await session.create(REQUESTS, 'client', { spec });
  const path = `${REQUESTS}/${created.metadata.name}`;
  const conditions = [{ type: 'Approved', status: 'True', reason: 'GunwaleDoctor' }];
  await client.text('PUT', `${path}/approval`, { ...created, status: { conditions } });
  return retry(timeoutMs, async () => {
    const { status } = await client.json<{ status: { certificate?: string } }>('GET', path);
    if (!status.certificate)
      throw new Error('an approved signing request was not signed: is the csr control loop off?');
    return { certificate: atob(status.certificate), key };
  });
}

async function signingRequest(): Promise<{ request: string; key: string }> {
  await import('reflect-metadata');
  const { Pkcs10CertificateRequestGenerator } = await import('@peculiar/x509');
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = await webcrypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify']);
  const request = await Pkcs10CertificateRequestGenerator.create({
    name: `CN=${CERTIFICATE_USER}`,
    keys,
    signingAlgorithm,
  });
  return {
    request: btoa(request.toString('pem')),
    key: KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}
