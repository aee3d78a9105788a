/** From the flags and the state folder to a node with a credential. */
import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import type { NodeCredential } from '../../apiserver/tenants/nodes.ts';
import { makeAuthority } from '../../apiserver/tenants/pki.ts';
import { parseBundle } from '../../local/pki/x509.ts';
import { UsageError } from '../../local/usage.ts';
import { dnsSubdomainErrors } from '../../machinery/meta/names.ts';
import { AGENT_PATH } from '../../protocol/services/tunnel.ts';
import { trimRight } from '../../util/go-strings.ts';
import { Client, hasStatus } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import type { AgentFlags } from './flags.ts';
import { type AgentState, readState, writeState } from './state.ts';

type Server = Pick<AgentState, 'server' | 'authority' | 'serverName'>;

const NEW_TOKEN = 'run "gunwale node token CLUSTER" on your own machine, and here the command that it prints';

export const clientOf = ({ server, authority, serverName }: Server, token: string): Client =>
  new Client({ server, authority, serverName, authorization: `Bearer ${token}` });

/** Joins unless the node has joined with this token, or there is none. Throws UsageError, and then changes nothing. */
export async function joinOrResume(flags: AgentFlags): Promise<AgentState> {
  const { token, stateDir } = flags;
  const stored = readState(stateDir);
  const node = (flags.nodeName ?? stored?.node ?? hostname()).trim().toLowerCase();
  if (dnsSubdomainErrors(node).length > 0)
    throw new UsageError(
      `${JSON.stringify(node)} is not a node name: pass --node-name with letters, digits, - and dots.`,
    );
  const joinedWith = token === undefined ? stored?.joinedWith : createHash('sha256').update(token).digest('hex');
  if (joinedWith === undefined) throw new UsageError(`This node has not joined a cluster: ${NEW_TOKEN}.`);
  const server = serverOf(flags, stored);
  const podNetwork = flags.podNetwork ?? stored?.podNetwork;
  if (stored?.joinedWith === joinedWith) {
    if (stored.node !== node) throw new UsageError(`${stateDir} belongs to node ${stored.node}: ${NEW_TOKEN}.`);
    return { ...stored, ...server, podNetwork };
  }
  const nodeCA = stored?.nodeCA ?? (await makeAuthority('gunwale-node-ca'));
  const credential = await exchange(server, token!, node);
  const state: AgentState = { version: 1, ...server, node, joinedWith, credential, nodeCA, podNetwork };
  writeState(stateDir, state);
  say(`Joined ${server.server} as node ${node}.`);
  return state;
}

async function exchange(server: Server, token: string, name: string): Promise<NodeCredential> {
  if (!/^[\w-]+$/.test(token)) throw new UsageError(`--token is not a join token: ${NEW_TOKEN}.`);
  try {
    return await clientOf(server, token).json<NodeCredential>('POST', `${AGENT_PATH}/join`, { name });
  } catch (error) {
    if (!hasStatus(error, 401)) throw error;
    throw new UsageError(
      `The join token has expired, was used by another node, or is for another cluster: ${NEW_TOKEN}.`,
    );
  }
}

/** The stored CA and name apply only to the stored URL. */
function serverOf(flags: AgentFlags, stored: Server | undefined): Server {
  const server = flags.server === undefined ? stored?.server : trimRight(flags.server, '/');
  if (server === undefined) throw new UsageError(`--server is missing: ${NEW_TOKEN}.`);
  if (!/^https:\/\/[^?#@]+$/.test(server) || !URL.canParse(server))
    throw new UsageError('--server must be the https URL of a cluster, without a query or a user.');
  const known = stored?.server === server ? stored : { authority: '', serverName: '' };
  const data = flags.certificateAuthorityData;
  return {
    server,
    authority: data === undefined ? known.authority : decodeAuthority(data),
    serverName: flags.tlsServerName ?? known.serverName,
  };
}

function decodeAuthority(data: string): string {
  const pem = Buffer.from(data, 'base64').toString();
  try {
    if (parseBundle(pem).length > 0) return pem;
  } catch {
    // Reported below.
  }
  throw new UsageError('--certificate-authority-data must be PEM certificates as base64. Was the command cut short?');
}
