/** The clients of a session. */
import { CLUSTERS_PATH } from '../tenants/cluster-resource.ts';
import type { CredentialRequest, NewCredential } from '../tenants/credentials.ts';
import { Api, pathOf } from './api/client.ts';
import { now, stored } from './environment.ts';
import { apiOf, type Session } from './session.ts';

const KEY = 'gunwale-cluster-credentials';
const CREDENTIAL_SECONDS = 3600;

type Issued = Pick<NewCredential, 'id' | 'token' | 'expiresAt'>;

export const clusterPath = (...segments: string[]): string => CLUSTERS_PATH + pathOf(...segments);

/**
 * A token of `system` is not valid in the other clusters, and their token webhooks must not see it. So their contents are
 * read with a short credential, which the user may issue anyway.
 */
export class Access {
  readonly session: Session;
  /** The session's own cluster. */
  readonly own: Api;
  readonly #clients = new Map<string, Api>();
  readonly #issued: Map<string, Issued>;
  readonly #pending = new Map<string, Promise<Issued>>();

  constructor(session: Session) {
    this.session = session;
    this.own = apiOf(session);
    const saved = JSON.parse(stored('sessionStorage', KEY) ?? '{}') as { owner?: string; issued?: [string, Issued][] };
    this.#issued = new Map(saved.owner === session.token ? saved.issued : []);
    this.#save();
  }

  /** For when a session has ended. */
  static forget(): void {
    stored('sessionStorage', KEY, null);
  }

  /** The management API, unless the user is a tenant's. */
  get system(): Api | undefined {
    return this.session.cluster === 'system' ? this.own : undefined;
  }

  cluster(name: string): Api {
    if (name === this.session.cluster) return this.own;
    const rejected = (token: string): boolean => {
      if (this.#issued.get(name)?.token === token) this.#issued.delete(name);
      return true;
    };
    const api = this.#clients.get(name) ?? new Api(name, { token: () => this.#tokenFor(name), rejected });
    this.#clients.set(name, api);
    return api;
  }

  /** Revokes what this tab has issued. What it cannot revoke expires within the hour. */
  async close(): Promise<void> {
    const revocations = [...this.#issued]
      .filter(([, { expiresAt }]) => Date.parse(expiresAt) > now.peek())
      .map(([name, { id }]) => this.own.send(clusterPath(name, 'credentials'), { method: 'DELETE', query: { id } }));
    this.#issued.clear();
    await Promise.allSettled(revocations);
  }

  /** For a cluster that is being deleted. */
  drop(name: string): void {
    this.#issued.delete(name);
    this.#save();
  }

  async #tokenFor(name: string): Promise<string> {
    const known = this.#issued.get(name);
    if (known !== undefined) return known.token;
    const pending = this.#pending.get(name) ?? this.#issue(name).finally(() => this.#pending.delete(name));
    this.#pending.set(name, pending);
    return (await pending).token;
  }

  async #issue(name: string): Promise<Issued> {
    const user = `console:${this.session.user}`.slice(0, 200).trim();
    const body: CredentialRequest = { user, groups: ['system:masters'], expirationSeconds: CREDENTIAL_SECONDS };
    const { id, token, expiresAt } = await this.own.json<Issued>(clusterPath(name, 'kubeconfig'), {
      method: 'POST',
      body,
    });
    this.#issued.set(name, { id, token, expiresAt });
    this.#save();
    return { id, token, expiresAt };
  }

  #save(): void {
    stored('sessionStorage', KEY, JSON.stringify({ owner: this.session.token, issued: [...this.#issued] }));
  }
}
