/** The clients of a session. */
import { CLUSTERS_PATH } from '../apiserver/tenants/cluster-resource.ts';
import type { CredentialRequest, NewCredential } from '../apiserver/tenants/credentials.ts';
import { SESSION_PATH } from '../apiserver/tenants/sign-in.ts';
import { Api, hasStatus, pathOf } from './api/client.ts';
import { now } from './environment.ts';
import { apiOf, forget, type Issued, type Session, session, shareIssued } from './session.ts';

/** Short, because it outlives a session that is revoked. */
const CREDENTIAL_SECONDS = 600;
const RENEWAL_MS = 30_000;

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
  readonly #pending = new Map<string, Promise<string>>();
  readonly #rejected = new Set<string>();

  constructor(signedIn: Session) {
    this.session = signedIn;
    this.own = apiOf(signedIn);
  }

  /** The management API, unless the user is a tenant's. */
  get system(): Api | undefined {
    return this.session.cluster === 'system' ? this.own : undefined;
  }

  cluster(name: string): Api {
    if (name === this.session.cluster) return this.own;
    const rejected = (token: string): boolean => Boolean(this.#rejected.add(token));
    const api = this.#clients.get(name) ?? new Api(name, { token: () => this.#tokenFor(name), rejected });
    this.#clients.set(name, api);
    return api;
  }

  /**
   * A client for creating what ends with its credential, which here lasts that long or as long as the session. Signing out
   * revokes it, and its token is not stored.
   */
  async lasting(name: string, seconds: number): Promise<Api> {
    if (name === this.session.cluster) return this.own;
    const { token, ...issued } = await this.#credential(name, seconds);
    shareIssued(this.session, issued);
    return new Api(name, { token: () => token });
  }

  /** Forgets the session at once, and then revokes what the console has obtained. False if that failed. */
  async signOut(): Promise<boolean> {
    const issued = this.#issued(0);
    forget(this.session);
    const revoke = (path: string, id?: string): Promise<boolean> =>
      this.own.send(path, { method: 'DELETE', query: { id } }).then(
        () => true,
        // The session or the cluster has ended by itself.
        (error: unknown) => hasStatus(error, 401, 404, 409),
      );
    const revoked = await Promise.all(issued.map(({ cluster, id }) => revoke(clusterPath(cluster, 'credentials'), id)));
    return (!this.session.fromLink || (await revoke(SESSION_PATH))) && revoked.every(Boolean);
  }

  #issued(validForMs: number): Issued[] {
    const current = session.peek();
    const all = current?.token === this.session.token ? current.issued : [];
    return all.filter(({ expiresAt }) => Date.parse(expiresAt) > now.peek() + validForMs);
  }

  async #tokenFor(name: string): Promise<string> {
    const known = this.#issued(RENEWAL_MS).findLast(({ cluster, token }) => cluster === name && token);
    if (known?.token !== undefined && !this.#rejected.has(known.token)) return known.token;
    const pending = this.#pending.get(name) ?? this.#issue(name).finally(() => this.#pending.delete(name));
    this.#pending.set(name, pending);
    return pending;
  }

  async #issue(cluster: string): Promise<string> {
    const issued = await this.#credential(cluster, CREDENTIAL_SECONDS);
    shareIssued(this.session, issued);
    return issued.token;
  }

  async #credential(cluster: string, expirationSeconds: number): Promise<Required<Issued>> {
    const user = `console:${this.session.user}`.slice(0, 200).trim();
    const body: CredentialRequest = { user, groups: ['system:masters'], expirationSeconds };
    const path = clusterPath(cluster, 'kubeconfig');
    const { id, token, expiresAt } = await this.own.json<NewCredential>(path, { method: 'POST', body });
    return { cluster, id, token, expiresAt };
  }
}
