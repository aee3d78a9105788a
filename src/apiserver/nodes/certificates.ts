/** Issues an agent's certificates. They are short-lived, and for a key that never leaves its node. */
import { Buffer } from 'node:buffer';
import { webcrypto } from 'node:crypto';
import { badRequest, serviceUnavailable } from '../../machinery/status/status.ts';
import { agentEndpoint, rootCA } from '../config/agents.ts';
import { clusterDnsAddress, kubernetesServiceAddress } from '../config/fields/network.ts';
import type { Config } from '../config/index.ts';
import type { NodeAgent } from '../policy/node-agents.ts';
import { AGENT_PROXY_GROUP, type AgentSettings } from '../tenants/nodes.ts';
import { certify, DAY_MS, FRONT_PROXY_NAME } from '../tenants/pki.ts';

const PROXY_LIFETIME_MS = 3_600_000;
/** No name of the server itself, so that a node cannot pose as the server to kubectl or to another agent. */
const SERVICE_NAMES = ['kubernetes.default', 'kubernetes.default.svc', 'kubernetes.default.svc.cluster.local'];

/** `publicKey`: base64 of a P-256 key in SPKI form. */
export async function agentSettings(config: Config, agent: NodeAgent, publicKey: string): Promise<AgentSettings> {
  const { clusterSigning: signer, proxyClientIssuer: proxyCA, serviceClusterIPRange: ranges } = config;
  if (signer === undefined)
    throw serviceUnavailable('The cluster has no CA to sign for agents: set clusterSigning in its configuration.');
  const key = await importKey(publicKey);
  const endpoint = agentEndpoint(config);
  const names = ['kubernetes', ...SERVICE_NAMES, kubernetesServiceAddress(ranges), endpoint.address];
  const servingCertificate = await certify({ cert: signer.certificate, key: signer.key }, key, {
    subject: [{ CN: ['gunwale-agent'] }, { OU: [agent.name] }],
    usage: 'serverAuth',
    names,
    lifetimeMs: DAY_MS,
  });
  const settings = { ...endpoint, clusterDNS: clusterDnsAddress(ranges), rootCA: rootCA(config), servingCertificate };
  if (!agent.serviceTraffic || proxyCA === undefined) return settings;
  const proxyCertificate = await certify({ cert: proxyCA.certificate, key: proxyCA.key }, key, {
    subject: [{ O: [AGENT_PROXY_GROUP] }, { OU: [agent.name] }, { CN: [FRONT_PROXY_NAME] }],
    usage: 'clientAuth',
    names: [],
    lifetimeMs: PROXY_LIFETIME_MS,
  });
  return { ...settings, proxyCertificate };
}

async function importKey(base64: string): Promise<webcrypto.CryptoKey> {
  try {
    const algorithm = { name: 'ECDSA', namedCurve: 'P-256' };
    return await webcrypto.subtle.importKey('spki', Buffer.from(base64, 'base64'), algorithm, true, ['verify']);
  } catch {
    throw badRequest('publicKey: must be a P-256 public key in SPKI form, as base64');
  }
}
