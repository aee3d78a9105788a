import { reconcileKubeconfigSecret } from '../../../../src/management/kubeconfig-secret/step.ts';
import type { Answer } from '../../../support/app.ts';
import { CLUSTERS, Management } from '../lifecycle/support.ts';

export const NAMESPACES = '/clusters/system/api/v1/namespaces';
export const SECRETS: string = `${NAMESPACES}/default/secrets`;
export const SPEC = { kubeconfigSecret: { namespace: 'default' } };

export async function startManagement(): Promise<Management> {
  const m = await Management.start();
  m.steps = { kubeconfigSecret: reconcileKubeconfigSecret };
  return m;
}

export const kubeconfigIn = (secret: Answer['body']): Answer['body'] => JSON.parse(atob(secret.data.value));

export const secretOf = async (m: Management, cluster: string): Promise<Answer['body']> =>
  (await m.call('GET', `${SECRETS}/${cluster}-kubeconfig`)).body;

export const tokenOf = async (m: Management, cluster: string): Promise<string> =>
  kubeconfigIn(await secretOf(m, cluster)).users[0].user.token;

/** The status of a request that only an administrator may make. */
export const statusWith = async (m: Management, cluster: string, token: string): Promise<number> =>
  (await m.call('GET', `/clusters/${cluster}/api/v1/secrets`, undefined, token)).status;

export const credentialCount = async (m: Management, cluster: string): Promise<number> =>
  (await m.call('GET', `${CLUSTERS}/${cluster}/credentials`)).body.items.length;
