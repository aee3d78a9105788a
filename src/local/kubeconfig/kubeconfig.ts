import { createPrivateKey } from 'node:crypto';
import { existsSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { dirname, join, resolve } from 'node:path';
import { normalizeAddress } from '../../apiserver/config/fields/network.ts';
import { kubeconfigText } from '../../apiserver/tenants/kubeconfig.ts';
import type { KeyPair } from '../../apiserver/tenants/pki.ts';
import { operatorToken } from '../../apiserver/tenants/root-key.ts';
import { writePrivately } from '../files/files.ts';
import { exportCommand, localShellWord } from '../platform/desktop.ts';

/** The credential of a kubeconfig: a client certificate, or a bearer token. */
export type Credential = KeyPair | { token: string };

/** An EC key as SEC1: fabric8 takes every PKCS #8 key for RSA. */
function portableKey(pem: string): string {
  const key = createPrivateKey(pem);
  return key.asymmetricKeyType === 'ec' ? key.export({ type: 'sec1', format: 'pem' }).toString() : pem;
}

/** A kubeconfig (JSON, which is YAML) with one context; certificate data is embedded. */
export function kubeconfig(
  server: string,
  caPem: string | undefined,
  credential: Credential | { exec: object },
  serverName?: string,
  names: { context: string; user: string } = { context: 'gunwale', user: 'kubernetes-admin' },
): string {
  const user =
    'cert' in credential
      ? { 'client-certificate-data': base64(credential.cert), 'client-key-data': base64(portableKey(credential.key)) }
      : credential;
  return kubeconfigText({ server, caPem, serverName, user, names });
}

/** For the management API of the deployment at `url`. */
export async function operatorKubeconfig(
  url: string,
  caPem: string | undefined,
  rootKey: string,
  serverName?: string,
): Promise<string> {
  const names = { context: 'gunwale-system', user: 'gunwale-operator' };
  return kubeconfig(`${url}/clusters/system`, caPem, { token: await operatorToken(rootKey) }, serverName, names);
}

export const KUBECONFIG = 'kubeconfig';
export const OPERATOR_KUBECONFIG = 'operator.kubeconfig';

/** Writes both kubeconfigs of a data folder and returns the administrator's path. */
export function writeKubeconfigs(folder: string, admin: string, operator = admin): string {
  writePrivately(join(folder, OPERATOR_KUBECONFIG), operator);
  writePrivately(join(folder, KUBECONFIG), admin);
  return join(folder, KUBECONFIG);
}

/** How a kubeconfig verifies the server. */
export interface Trust {
  authority: string;
  serverName: string | undefined;
}

/** The kubeconfigs of a local server. Returns the administrator's path. */
export async function writeLocalKubeconfigs(
  folder: string,
  url: string,
  { authority, serverName }: Trust,
  admin: Credential,
  rootKey: string,
): Promise<string> {
  const operator = await operatorKubeconfig(url, authority, rootKey, serverName);
  return writeKubeconfigs(folder, kubeconfig(url, authority, admin, serverName), operator);
}

/** How clients on this machine name a server that listens on `address`, which may stand for every address. */
export function localHost(address: string): string {
  return ['0.0.0.0', '::'].includes(normalizeAddress(address)) ? '127.0.0.1' : address;
}

/** URL of a server that listens on `address`, for clients on this machine. */
export function localUrl(address: string, port: number): string {
  const host = localHost(address);
  return `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/** The commands to go on with, as a shell reads them. `isCurrent`: kubectl's current context already leads there. */
export function firstCommands(file: string, isCurrent = false): string {
  return `${isCurrent ? '' : `  ${exportCommand('KUBECONFIG', file)}\n`}  kubectl get namespaces\n`;
}

/** Like {@link firstCommands}, for `wrangler dev`. Management commands prefer the data folder around its own. */
export function firstDevelopmentCommands(file: string, isCurrent = false): string {
  const preferred = resolve(file, '../..', OPERATOR_KUBECONFIG);
  if (!existsSync(preferred)) return firstCommands(file, isCurrent);
  return `${firstCommands(file, isCurrent)}\nTo manage this cluster, give gunwale commands${dataFlag(dirname(file))}. Without it, they may use ${preferred}.\n`;
}

/** What a management command needs to find this data folder, with a leading space. */
export const dataFlag = (data: string): string =>
  resolve(data) === resolve('.gunwale') ? '' : ` --data ${localShellWord(data)}`;

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}
