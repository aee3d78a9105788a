import { CLUSTERS_PATH } from '../../../src/apiserver/tenants/cluster-resource.ts';
import type { CredentialRequest, KubeconfigResponse } from '../../../src/apiserver/tenants/credentials.ts';
import type { Answer } from '../../support/app.ts';
import type { MemoryDeployment } from '../../support/memory-deployment.ts';

/** Requests to a deployment in memory. Operations go to cluster `default`, which needs no controller. */
export class Caller {
  readonly deployment: MemoryDeployment;

  constructor(deployment: MemoryDeployment) {
    this.deployment = deployment;
  }

  async send(token: string, path: string, body?: unknown, method = body ? 'POST' : 'GET'): Promise<Answer> {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    const response = await this.deployment.fetch(new Request(`https://test${path}`, { method, headers, body: text }));
    return { status: response.status, headers: response.headers, body: await response.json() };
  }

  async status(token: string, path = '/api'): Promise<number> {
    return (await this.send(token, path)).status;
  }

  operate(subresource: string, body?: unknown, method?: string, cluster = 'default'): Promise<Answer> {
    const path = `/clusters/system${CLUSTERS_PATH}/${cluster}/${subresource}`;
    return this.send(this.deployment.operatorToken, path, body, method);
  }

  async issue(request: CredentialRequest = {}, cluster?: string): Promise<KubeconfigResponse> {
    const { status, body } = await this.operate('kubeconfig', request, 'POST', cluster);
    if (status !== 201) throw new Error(body.message);
    return body;
  }
}
