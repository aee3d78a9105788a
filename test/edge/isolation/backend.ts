/** One mock for every server that a cluster calls. All clusters use the same URLs, and only their credentials differ. */
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { authority } from '../../support/authority.ts';

interface BackendCall {
  path: string;
  /** The Authorization header. */
  caller: string;
  body: string;
  socket: TLSSocket;
  /** Fingerprint of the client certificate. */
  certificate: string | undefined;
}

export interface Backend {
  port: number;
  url: string;
  ca: string;
  calls: BackendCall[];
  /** An OIDC token for user `jane`. */
  idToken(audience: string): Promise<string>;
  close(): void;
}

export const AGGREGATED = '/apis/mock.example.com/v1';

/** Approves a review only if its subject is the caller's name. */
function review({ path, caller, body }: BackendCall): object {
  const { spec, request } = JSON.parse(body);
  if (path === '/authn')
    return { status: { authenticated: spec.token === `webhook-${caller}`, user: { username: 'jane' } } };
  if (path === '/authz') return { status: { allowed: spec.resourceAttributes?.namespace === `webhook-${caller}` } };
  if (path === '/images') return { status: { allowed: spec.containers[0].image === caller } };
  if (path === '/audit') return {};
  const convertedObjects = request.objects?.map((one: object) => ({ ...one, apiVersion: request.desiredAPIVersion }));
  const response = { uid: request.uid, allowed: true, result: { status: 'Success' }, convertedObjects };
  return { ...JSON.parse(body), request: undefined, response };
}

export async function startBackend(): Promise<Backend> {
  const [ca, keys] = [await authority('backend'), await generateKeyPair('ES256')];
  const tls = await ca.issue(['127.0.0.1', 'localhost', 'mock.default.svc']);
  const calls: BackendCall[] = [];
  const server = createServer({ ...tls, requestCert: true, rejectUnauthorized: false });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const url = `https://127.0.0.1:${port}`;
  const documents: Record<string, object> = {
    '/.well-known/openid-configuration': { issuer: url, jwks_uri: `${url}/keys` },
    '/keys': { keys: [await exportJWK(keys.publicKey)] },
    [AGGREGATED]: { kind: 'APIResourceList', apiVersion: 'v1', groupVersion: 'mock.example.com/v1', resources: [] },
  };
  server.on('request', async (request, response) => {
    const socket = request.socket as TLSSocket;
    const [path, caller] = [new URL(request.url!, url).pathname, request.headers.authorization ?? ''];
    const certificate = socket.getPeerCertificate().fingerprint256;
    const call = { path, caller, socket, certificate, body: await text(request).catch(() => '') };
    calls.push(call);
    const document = call.body === '' ? documents[path] : review(call);
    response.writeHead(document ? 200 : 404, { 'content-type': 'application/json' }).end(JSON.stringify(document));
  });
  const idToken = (aud: string): Promise<string> =>
    new SignJWT({ iss: url, aud, sub: 'jane' })
      .setProtectedHeader({ alg: 'ES256' })
      .setExpirationTime('1h')
      .sign(keys.privateKey);
  return { port, url, ca: ca.certificate, calls, idToken, close: () => server.close().closeAllConnections() };
}

/** Settings with which a cluster uses every webhook of the backend as `caller`. */
export function settingsFor({ url, ca, port }: Backend, caller: string): Record<string, unknown> {
  const to = (path: string) => ({ connection: { server: `${url}/${path}`, authority: ca, authorization: caller } });
  const issuer = { url, certificateAuthority: ca, audiences: [caller] };
  const webhook = { ...to('authz'), timeout: '30s', subjectAccessReviewVersion: 'v1', failurePolicy: 'NoOpinion' };
  const rules = [{ level: 'Metadata', users: ['jane'] }];
  return {
    staticTokens: `static-${caller},jane,jane`,
    edgeClientCertificates: true,
    serviceRoutes: { 'default/mock': `127.0.0.1:${port}` },
    authentication: {
      tokenWebhook: { ...to('authn'), version: 'v1' },
      jwt: [{ issuer, claimMappings: { username: { claim: 'sub', prefix: '' } } }],
    },
    authorization: {
      authorizers: [
        { type: 'RBAC', name: 'rbac' },
        { type: 'Webhook', name: 'mock', webhook },
      ],
    },
    admissionPlugins: { enable: ['ImagePolicyWebhook', 'EventRateLimit'], disable: ['ServiceAccount'] },
    admission: {
      ImagePolicyWebhook: { ...to('images'), retryMilliseconds: 1 },
      EventRateLimit: { limits: [{ type: 'Namespace', qps: 1, burst: 1 }] },
    },
    auditPolicy: JSON.stringify({ apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules }),
    auditWebhook: { ...to('audit'), maxWaitMilliseconds: 20, initialBackoffMilliseconds: 10 },
  };
}
