/** The files in the state folder that the kubelet reads. */
import { join } from 'node:path';
import { stringify } from 'yaml';
import { writePrivately } from '../../local/files/files.ts';
import type { AgentState } from './state.ts';

/** The name under which the agent presents its certificate from the node's own CA. */
export const KUBELET_SERVER_NAME = 'gunwale-agent';

const TOKEN_FILE = 'node.token';

/** The kubelet reads it again every minute. */
export function writeToken(dir: string, token: string): void {
  writePrivately(join(dir, TOKEN_FILE), token);
}

/** `url`: the agent's own endpoint. */
export function writeKubeletFiles(dir: string, state: AgentState, url: string, clusterDNS: string | undefined): void {
  const caFile = join(dir, 'ca.crt');
  const cluster = { server: url, 'tls-server-name': KUBELET_SERVER_NAME, 'certificate-authority': caFile };
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'agent', cluster }],
    users: [{ name: 'node', user: { tokenFile: join(dir, TOKEN_FILE) } }],
    contexts: [{ name: 'node', context: { cluster: 'agent', user: 'node' } }],
    'current-context': 'node',
  };
  const configuration = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    authentication: { anonymous: { enabled: false }, webhook: { enabled: true }, x509: { clientCAFile: caFile } },
    authorization: { mode: 'Webhook' },
    ...(clusterDNS && { clusterDNS: [clusterDNS] }),
    clusterDomain: 'cluster.local',
  };
  writePrivately(caFile, state.nodeCA.cert);
  writeToken(dir, state.credential.token);
  writePrivately(join(dir, 'kubelet.yaml'), stringify(configuration));
  writePrivately(join(dir, 'kubelet.kubeconfig'), stringify(kubeconfig));
}
