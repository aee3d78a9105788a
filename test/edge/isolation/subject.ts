/** A cluster under test. All hold objects, users and CRDs of the same names, whose content has the cluster's mark. */
import 'reflect-metadata';
import { X509Certificate } from 'node:crypto';
import { Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { expect, vi } from 'vitest';
import { cfBlob } from '../../../src/local/tls-proxy/request-head.ts';
import type { FetchOptions } from '../rig/platform/index.ts';
import type { Rig } from '../rig/rig.ts';
import { CORE, named, RBAC } from '../rig/support/api.ts';
import { AGGREGATED } from './backend.ts';

export const WIDGETS = '/apis/example.com/v1/namespaces/default/widgets';
const REQUESTS = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const PATIENCE = { timeout: 60_000 };

export const marksIn = (text: string): string[] => [...new Set(text.match(/tenantmark\d/g))];

/** Sends every request through the same Worker isolate. */
export class Subject {
  readonly name: string;
  readonly mark: string;
  readonly token: string;
  readonly #rig: Rig;

  constructor(rig: Rig, name: string, mark: string, token: string) {
    this.#rig = rig;
    this.name = name;
    this.mark = mark;
    this.token = token;
  }

  fetch(path: string, options: FetchOptions = {}): Promise<Response> {
    return this.#rig.fetch(`/clusters/${this.name}${path}`, { token: this.token, isolate: 0, ...options });
  }

  async status(path: string, options?: FetchOptions): Promise<number> {
    const response = await this.fetch(path, options);
    await response.arrayBuffer();
    return response.status;
  }

  async text(path: string, options?: FetchOptions): Promise<string> {
    const response = await this.fetch(path, options);
    const text = await response.text();
    if (!response.ok) throw new Error(`${this.name}${path}: ${response.status} ${text}`);
    return text;
  }

  async json<T>(path: string, options?: FetchOptions): Promise<T> {
    return JSON.parse(await this.text(path, options));
  }

  /** Also overwrites what a clone has copied. */
  apply(collection: string, kind: string, name: string, fields: object = {}): Promise<string> {
    const apiVersion = /^\/apis\/([^/]+\/[^/]+)/.exec(collection)?.[1] ?? 'v1';
    return this.text(`${collection}/${name}?fieldManager=test&force=true`, {
      method: 'PATCH',
      headers: { 'content-type': 'application/apply-patch+yaml' },
      body: named(name, { apiVersion, kind, ...fields }),
    });
  }
}

export async function defineWidgets(subject: Subject, versions: string[] = ['v1'], conversion?: object): Promise<void> {
  const openAPIV3Schema = { type: 'object', properties: { owner: { type: 'string', enum: [subject.mark] } } };
  const spec = {
    group: 'example.com',
    scope: 'Namespaced',
    names: { plural: 'widgets', kind: 'Widget', shortNames: [subject.mark] },
    versions: versions.map((name) => ({ name, served: true, storage: name === 'v1', schema: { openAPIV3Schema } })),
    conversion,
  };
  await subject.apply(
    '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
    'CustomResourceDefinition',
    'widgets.example.com',
    { spec },
  );
  await vi.waitFor(async () => expect(await subject.text('/apis/example.com/v1')).toContain(subject.mark), PATIENCE);
  await subject.apply(WIDGETS, 'Widget', 'same', { owner: subject.mark });
}

export async function aggregate(subject: Subject): Promise<void> {
  await subject.apply(`${CORE}/services`, 'Service', 'mock', {
    spec: { type: 'ExternalName', externalName: 'localhost' },
  });
  const service = { namespace: 'default', name: 'mock' };
  const spec = {
    group: 'mock.example.com',
    version: 'v1',
    service,
    insecureSkipTLSVerify: true,
    groupPriorityMinimum: 1,
    versionPriority: 1,
  };
  await subject.apply('/apis/apiregistration.k8s.io/v1/apiservices', 'APIService', 'v1.mock.example.com', { spec });
}

export async function populate(subject: Subject): Promise<void> {
  const { mark } = subject;
  for (const name of ['first', 'same'])
    await subject.apply(`${CORE}/configmaps`, 'ConfigMap', name, { data: { mark } });
  await subject.apply(`${CORE}/secrets`, 'Secret', 'same', { data: { [mark]: btoa(mark) } });
  await subject.apply(`${CORE}/serviceaccounts`, 'ServiceAccount', 'same');
  const rules = [{ apiGroups: [''], resources: ['pods'], verbs: ['get'], resourceNames: [mark] }];
  await subject.apply(`${RBAC}/clusterroles`, 'ClusterRole', 'same', { rules });
  const binding = {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'same' },
    subjects: [{ kind: 'User', name: 'jane' }],
  };
  await subject.apply(`${RBAC}/clusterrolebindings`, 'ClusterRoleBinding', 'same', binding);
  await defineWidgets(subject);
  await aggregate(subject);
  await vi.waitFor(() => subject.text(AGGREGATED), PATIENCE);
}

export async function serviceAccountToken(subject: Subject): Promise<string> {
  const path = `${CORE}/serviceaccounts/same/token`;
  return (await subject.json<{ status: { token: string } }>(path, { body: { spec: {} } })).status.token;
}

/** The `request.cf` of a client whose certificate the cluster's control loops have signed. */
export async function clientCertificate(subject: Subject): Promise<object> {
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = (await crypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify'])) as CryptoKeyPair;
  const request = await Pkcs10CertificateRequestGenerator.create({ name: 'CN=jane', keys, signingAlgorithm });
  const spec = {
    request: btoa(request.toString('pem')),
    signerName: 'kubernetes.io/kube-apiserver-client',
    usages: ['client auth'],
  };
  await subject.text(REQUESTS, { body: named(subject.mark, { spec }) });
  const path = `${REQUESTS}/${subject.mark}`;
  await subject.text(`${path}/approval`, {
    method: 'PATCH',
    body: { status: { conditions: [{ type: 'Approved', status: 'True' }] } },
  });
  const issued = async () => (await subject.json<{ status: { certificate: string } }>(path)).status.certificate;
  return JSON.parse(cfBlob([new X509Certificate(atob(await vi.waitUntil(issued, PATIENCE))).raw]));
}
