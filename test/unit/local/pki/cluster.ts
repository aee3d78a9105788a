import type { Config } from '../../../../src/apiserver/config/index.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import type { Answer } from '../../../support/app.ts';
import { type MemoryDeployment, memoryDeployment } from '../../../support/memory-deployment.ts';
import { Caller } from '../../management/credential-support.ts';
import { settingsFor } from '../flags/flagged-app.ts';

export const ACCOUNTS = '/api/v1/namespaces/default/serviceaccounts';

/** A tenant in memory that is configured by flags and has the service account `default/app`. */
export class FlaggedCluster {
  readonly tenant: Tenant;
  readonly deployment: MemoryDeployment;

  private constructor(deployment: MemoryDeployment, tenant: Tenant) {
    this.deployment = deployment;
    this.tenant = tenant;
  }

  static async create(flags = '', name = 'team', shared?: MemoryDeployment): Promise<FlaggedCluster> {
    const deployment = shared ?? (await memoryDeployment());
    const cluster = new FlaggedCluster(deployment, await deployment.create(name));
    await cluster.configure(flags);
    await cluster.admin(ACCOUNTS, { metadata: { name: 'app' } });
    return cluster;
  }

  /** Replaces all settings. */
  async configure(flags: string, more: Partial<Config> = {}): Promise<void> {
    const settings = { ...settingsFor(flags), ...more, staticTokens: 'admin,admin,,system:masters' };
    await this.tenant.updateSettings((stored) => ({ ...stored, settings }));
  }

  send(token: string, path: string, body?: object, method?: string): Promise<Answer> {
    return new Caller(this.deployment).send(token, `/clusters/${this.tenant.ref.name}${path}`, body, method);
  }

  admin(path: string, body?: object, method?: string): Promise<Answer> {
    return this.send('admin', path, body, method);
  }

  async token(spec: object = {}): Promise<string> {
    return (await this.admin(`${ACCOUNTS}/app/token`, { spec })).body.status.token;
  }

  statuses(...tokens: string[]): Promise<number[]> {
    return Promise.all(tokens.map(async (token) => (await this.send(token, '/api')).status));
  }

  async review(token: string, audiences?: string[]): Promise<Answer['body']> {
    return (await this.admin('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token, audiences } })).body
      .status;
  }
}
