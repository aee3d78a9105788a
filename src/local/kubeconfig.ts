import { isIPv6 } from 'node:net';
import type { KeyPair } from '../tenants/pki.ts';

/** The credential of a kubeconfig: a client certificate, or a bearer token. */
export type Credential = KeyPair | { token: string };

/** A kubeconfig (JSON, which is YAML) with one context; certificate data is embedded. */
export function kubeconfig(server: string, caPem: string | undefined, credential: Credential): string {
  const user =
    'token' in credential
      ? { token: credential.token }
      : { 'client-certificate-data': base64(credential.cert), 'client-key-data': base64(credential.key) };
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [
      { name: 'gunwale', cluster: { server, ...(caPem ? { 'certificate-authority-data': base64(caPem) } : {}) } },
    ],
    users: [{ name: 'kubernetes-admin', user }],
    contexts: [{ name: 'gunwale', context: { cluster: 'gunwale', user: 'kubernetes-admin' } }],
    'current-context': 'gunwale',
  };
  return `${JSON.stringify(config, null, 2)}\n`;
}

/** How clients on this machine name a server that listens on `address`, which may stand for every address. */
export function localHost(address: string): string {
  return address === '0.0.0.0' || address === '::' ? '127.0.0.1' : address;
}

/** URL of a server that listens on `address`, for clients on this machine. */
export function localUrl(address: string, port: number): string {
  const host = localHost(address);
  return `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/** The commands to go on with, as a shell reads them. */
export function firstCommands(file: string): string {
  const word = /^[\w/.,:@%+=-]+$/.test(file) ? file : `'${file.replaceAll("'", `'\\''`)}'`;
  return `  export KUBECONFIG=${word}\n  kubectl get namespaces\n`;
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}
