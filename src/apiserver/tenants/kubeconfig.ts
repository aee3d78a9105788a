/** The kubeconfig document, which both the Worker and the CLI write. */
import { Buffer } from 'node:buffer';

export interface KubeconfigParts {
  server: string;
  caPem: string | undefined;
  serverName?: string | undefined;
  /** The `user` entry, in the kubeconfig's own field names. */
  user: object;
  names: { context: string; user: string };
}

/** A kubeconfig (JSON, which is YAML) with one context. */
export function kubeconfigText({ server, caPem, serverName, user, names }: KubeconfigParts): string {
  const authority = caPem ? { 'certificate-authority-data': Buffer.from(caPem).toString('base64') } : {};
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: names.context, cluster: { server, 'tls-server-name': serverName, ...authority } }],
    users: [{ name: names.user, user }],
    contexts: [{ name: names.context, context: { cluster: names.context, user: names.user } }],
    'current-context': names.context,
  };
  return `${JSON.stringify(config, null, 2)}\n`;
}
