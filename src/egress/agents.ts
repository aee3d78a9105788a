import { type AgentOptions, Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate, type TLSSocket } from 'node:tls';
import { LRUCache } from 'lru-cache';
import type { EgressTarget } from '../apiserver/outbound/egress-protocol.ts';

/** Kinds of peers whose connections are kept; the one not used for longest goes first. */
const MAX_AGENTS = 256;
const IDLE_MS = 30_000;
const OPTIONS = { keepAlive: true, keepAliveMsecs: 10_000, scheduling: 'lifo', timeout: IDLE_MS } as const;

/** Go's words for a certificate that is for another name. */
export class NameMismatchError extends Error {}

/** Connection pools, one per tenant, egress policy and TLS setting, so that no connection is reused under another. */
export class EgressAgents {
  readonly #pools = new LRUCache<string, HttpAgent>({
    max: MAX_AGENTS,
    dispose: (agent, _, reason) => (reason === 'evict' ? drain(agent) : agent.destroy()),
  });

  readonly #options: AgentOptions;

  constructor(options?: Pick<AgentOptions, 'keepAlive'>) {
    this.#options = { ...OPTIONS, ...options };
  }

  plain({ policy }: EgressTarget): HttpAgent {
    return this.#pool([policy], () => new HttpAgent(this.#options));
  }

  /** The pool for a peer whose certificate must be for `name`. */
  secure({ policy, authority, identity, insecure }: EgressTarget, name: string): HttpAgent {
    return this.#pool(
      [policy, name, authority, identity, insecure],
      () =>
        new SecureAgent({
          ...this.#options,
          servername: isIP(name) === 0 ? name : '',
          rejectUnauthorized: insecure !== true,
          checkServerIdentity: (_, certificate) => identityFault(name, certificate),
          ...(authority === undefined ? {} : { ca: authority, allowPartialTrustChain: true }),
          ...(identity && { cert: identity.certificate, key: identity.key }),
        }),
    );
  }

  close(): void {
    this.#pools.clear();
  }

  #pool(parts: unknown[], create: () => HttpAgent): HttpAgent {
    const key = JSON.stringify(parts);
    const agent = this.#pools.get(key) ?? create();
    this.#pools.set(key, agent);
    return agent;
  }
}

/**
 * Node.js describes the peer's whole chain for `checkServerIdentity`, and version 24 crashes on a curve without a NIST
 * name, such as secp256k1. Any tenant can choose a peer and its CA, so only the leaf's alternative names are read.
 * As in Go, its common name does not count.
 */
class SecureAgent extends HttpsAgent {
  override createConnection(...args: Parameters<HttpsAgent['createConnection']>): TLSSocket {
    const socket = super.createConnection(...args) as TLSSocket;
    const getPeerCertificate = (): object => ({
      subject: {},
      subjectaltname: socket.getPeerX509Certificate()?.subjectAltName,
    });
    return Object.assign(socket, { getPeerCertificate });
  }
}

/** Lets calls in progress finish: any tenant can cause an eviction. */
function drain(agent: HttpAgent): void {
  agent.maxFreeSockets = 0;
  for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
}

/** Verifies a certificate's name as Go does, which never looks at the common name. */
function identityFault(name: string, certificate: PeerCertificate): Error | undefined {
  const names = (certificate.subjectaltname ?? '').split(', ').filter((entry) => entry !== '');
  const ofKind = (kind: string) => names.filter((e) => e.startsWith(kind)).map((e) => e.slice(kind.length));
  if (isIP(name) !== 0 && ofKind('IP Address:').length === 0)
    return new NameMismatchError(
      `x509: cannot validate certificate for ${name} because it doesn't contain any IP SANs`,
    );
  if (names.length === 0)
    return new NameMismatchError('x509: certificate relies on legacy Common Name field, use SANs instead');
  if (checkServerIdentity(name, certificate) === undefined) return undefined;
  const valid = isIP(name) === 0 ? ofKind('DNS:') : ofKind('IP Address:');
  if (valid.length === 0)
    return new NameMismatchError(`x509: certificate is not valid for any names, but wanted to match ${name}`);
  return new NameMismatchError(`x509: certificate is valid for ${valid.join(', ')}, not ${name}`);
}
