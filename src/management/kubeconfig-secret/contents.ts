/** What the controller keeps in a Secret: the form that Flux and Cluster API read, and on request that of Argo CD too. */

import { Buffer } from 'node:buffer';
import { secretFormatOf, TENANCY_GROUP } from '../../apiserver/tenants/cluster-resource.ts';
import { kubeconfigText } from '../../apiserver/tenants/kubeconfig.ts';
import type { ManagedCluster } from '../operations.ts';
import { USER } from './credentials.ts';
import type { Contents, Secret } from './secrets.ts';

/** Tells the controller's keys for Argo CD from those that a user has added. */
export const FORMAT_LABEL: string = `${TENANCY_GROUP}/secret-format`;
const ARGO_CD_LABELS = { 'argocd.argoproj.io/secret-type': 'cluster', [FORMAT_LABEL]: 'argocd' };

const base64 = (text: string): string => Buffer.from(text).toString('base64');

export const storedFormat = ({ metadata }: Secret): string => metadata.labels?.[FORMAT_LABEL] ?? 'kubeconfig';

export async function contentsOf(
  { deployment, cluster }: ManagedCluster,
  caPem: string,
  token: string,
): Promise<Contents> {
  const { name } = cluster.metadata;
  const server = await deployment.urlOf(name);
  const value = base64(
    kubeconfigText({ server, caPem, user: { token }, names: { context: name, user: `${USER}@${name}` } }),
  );
  if (secretFormatOf(cluster) !== 'argocd') return { labels: {}, data: { value } };
  const config = JSON.stringify({
    bearerToken: token,
    tlsClientConfig: { insecure: false, caData: base64(caPem) || undefined },
  });
  return {
    labels: ARGO_CD_LABELS,
    data: { value, name: base64(name), server: base64(server), config: base64(config) },
  };
}

/** The text that holds the token. When Argo CD edits a Secret, it drops the keys that it does not know. */
export function tokenTextIn(secret: Secret | undefined): string {
  const key = secret !== undefined && storedFormat(secret) === 'argocd' ? 'config' : 'value';
  return Buffer.from(secret?.data?.[key] ?? '', 'base64').toString();
}

const includes = (all: Record<string, string> | undefined, some: Record<string, string>): boolean =>
  Object.entries(some).every(([key, value]) => all?.[key] === value);

export const hasContents = (secret: Secret | undefined, { labels, data }: Contents): boolean =>
  includes(secret?.metadata.labels, labels) && includes(secret?.data, data);
