/** Keeps a node's credential and certificates current. */
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import type { AgentSettings, NodeCredential } from '../../apiserver/tenants/nodes.ts';
import { CA_LIFETIME_MS, type KeyPair, makeLeaf } from '../../apiserver/tenants/pki.ts';
import { isIssuedBy, parseBundle } from '../../local/pki/x509.ts';
import { AGENT_PATH, type AgentIdentity } from '../../protocol/services/tunnel.ts';
import { say } from '../shared/output.ts';
import { clientOf } from './join.ts';
import { KUBELET_SERVER_NAME, writeToken } from './kubelet-files.ts';
import { type AgentState, writeState } from './state.ts';

/** Follows a rotation of the cluster's CAs within this time. */
const REFRESH_MS = 600_000;
/** Valid at this node's kubelet only. The group needs no RBAC object. */
const KUBELET_CLIENT: Record<string, string[]>[] = [
  { O: ['system:masters'] },
  { CN: ['kube-apiserver-kubelet-client'] },
];

const remainingShare = ({ validFrom, validTo }: X509Certificate): number =>
  (Date.parse(validTo) - Date.now()) / (Date.parse(validTo) - Date.parse(validFrom));

/** Running pods may not trust a new CA yet, so the old certificate stays while its CA is published and half of its time is left. */
export function servingCertificateOf(
  previous: string | undefined,
  { servingCertificate, rootCA }: AgentSettings,
): string {
  if (previous === undefined) return servingCertificate;
  const [old, fresh] = [new X509Certificate(previous), new X509Certificate(servingCertificate)];
  const isTrusted = parseBundle(rootCA).some((ca) => isIssuedBy(old, ca));
  return isTrusted && old.subjectAltName === fresh.subjectAltName && remainingShare(old) > 0.5
    ? previous
    : servingCertificate;
}

export class NodeIdentity {
  readonly #dir: string;
  readonly #keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  readonly #key = String(this.#keys.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  readonly #kubeletClient: Promise<KeyPair>;
  #state: AgentState;
  #settings: AgentSettings | undefined;
  #refreshing: Promise<AgentSettings> | undefined;

  constructor(dir: string, state: AgentState) {
    this.#dir = dir;
    this.#state = state;
    this.#kubeletClient = makeLeaf(state.nodeCA, KUBELET_CLIENT, 'clientAuth', [], CA_LIFETIME_MS);
  }

  get state(): AgentState {
    return this.#state;
  }

  /** For pods. Available after the first refresh. */
  get serving(): KeyPair {
    return { cert: this.#settings!.servingCertificate, key: this.#key };
  }

  /** For the kubelet, which then trusts no key of another node. */
  servingForKubelet(): Promise<KeyPair> {
    return makeLeaf(
      this.#state.nodeCA,
      [{ CN: [KUBELET_SERVER_NAME] }],
      'serverAuth',
      [KUBELET_SERVER_NAME],
      CA_LIFETIME_MS,
    );
  }

  /** Throws if the cluster does not issue it to this node. */
  async clientCertificate(identity: AgentIdentity): Promise<KeyPair> {
    if (identity === 'kubelet') return this.#kubeletClient;
    const known = this.#settings?.proxyCertificate;
    const cert =
      known && remainingShare(new X509Certificate(known)) > 0.1 ? known : (await this.refresh()).proxyCertificate;
    if (cert === undefined) throw new Error('the node is not marked for Service traffic');
    return { cert, key: this.#key };
  }

  /** Time between refreshes. */
  get refreshMs(): number {
    return Math.min(REFRESH_MS, this.#lifetimeMs / 10);
  }

  /** Fetches certificates, and renews the credential after a third of its lifetime. Throws RequestError. */
  refresh(): Promise<AgentSettings> {
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  get #lifetimeMs(): number {
    const { issuedAt, expiresAt } = this.#state.credential;
    return Date.parse(expiresAt) - Date.parse(issuedAt);
  }

  async #refresh(): Promise<AgentSettings> {
    const { credential } = this.#state;
    const client = clientOf(this.#state, credential.token);
    const publicKey = this.#keys.publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
    const settings = await client.json<AgentSettings>('POST', `${AGENT_PATH}/settings`, { publicKey });
    const servingCertificate = servingCertificateOf(this.#settings?.servingCertificate, settings);
    this.#settings = { ...settings, servingCertificate };
    if (Date.now() - Date.parse(credential.issuedAt) > this.#lifetimeMs / 3)
      await client
        .json<NodeCredential>('POST', `${AGENT_PATH}/credential`)
        .then((renewed) => this.#store(renewed))
        .catch(({ message }: Error) =>
          say(`The credential expires at ${credential.expiresAt}, and could not be renewed: ${message}`),
        );
    return this.#settings;
  }

  #store(credential: NodeCredential): void {
    const state = { ...this.#state, credential };
    writeState(this.#dir, state);
    writeToken(this.#dir, credential.token);
    this.#state = state;
    say(`Renewed the credential until ${credential.expiresAt}.`);
  }
}
