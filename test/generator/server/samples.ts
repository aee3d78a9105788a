import 'reflect-metadata';
import { type Pkcs10CertificateRequest, Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { CUSTOM_RESOURCE, manifests, NAMESPACE } from '../inputs/samples.ts';
import { type Client, unexpected } from './client.ts';
import { type Discovery, groupOf, rootOf, type Served, servedWith } from './discovery.ts';
import type { ApiObject } from './objects.ts';
import { eventually } from './wait.ts';

/** An object that was created, as it was sent. */
export interface Sample {
  manifest: ApiObject;
  path: string;
}

/** The versions of a group share their objects. */
export const isSampleOf = ({ api, resource }: Served, { apiVersion, kind }: ApiObject): boolean =>
  api.group === groupOf(apiVersion) && resource.responseKind.kind === kind;

async function certificateRequest(): Promise<Pkcs10CertificateRequest> {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = (await crypto.subtle.generateKey(algorithm, false, ['sign', 'verify'])) as CryptoKeyPair;
  return Pkcs10CertificateRequestGenerator.create({ name: 'CN=sample', keys, signingAlgorithm: algorithm });
}

async function create(client: Client, collection: string, manifest: ApiObject): Promise<Sample> {
  const response = await client.send(collection, { body: manifest });
  if (response.status !== 201) throw unexpected(`POST ${collection}`, response);
  return { manifest, path: `${collection}/${manifest.metadata.name}` };
}

/** Creates one object of each stored resource, and a custom resource. Returns the former. */
export async function createSamples(client: Client, discovery: Discovery, authority: string): Promise<Sample[]> {
  const stored = servedWith(discovery, 'create', 'get');
  const request = await certificateRequest();
  const all = manifests({
    authority,
    requestPem: btoa(request.toString('pem')),
    requestDer: request.toString('base64'),
  });
  const missing = stored.filter((served) => !all.some((manifest) => isSampleOf(served, manifest)));
  if (missing.length > 0) throw new Error(`Add to inputs/samples.ts: ${missing.map(({ key }) => key).join(', ')}.`);
  const samples: Sample[] = [];
  for (const manifest of all) {
    // A kind can change its version between releases, or be absent.
    const served = stored.find((candidate) => isSampleOf(candidate, manifest));
    if (served === undefined) continue;
    const { api, resource } = served;
    const scope = resource.scope === 'Namespaced' ? `/namespaces/${NAMESPACE}` : '';
    const collection = `${rootOf(api.name)}${scope}/${resource.resource}`;
    samples.push(await create(client, collection, { ...manifest, apiVersion: api.name }));
  }
  // Its definition takes a moment to be established.
  await eventually(() => create(client, CUSTOM_RESOURCE.collection, CUSTOM_RESOURCE.manifest));
  return samples;
}
