import type { ClientConfig } from '../../machinery/api/client-config.ts';
import type { Credentials } from './connection.ts';

const DEFAULT_PORT = '443';

/** Names that credentials may be given for, the closest first: the target itself, then `*.` and its last parts. */
const namesFor = (target: string): string[] => {
  const parts = target.split('.');
  return [target, ...parts.slice(1).map((_, i) => `*.${parts.slice(i + 1).join('.')}`)];
};

/**
 * What a webhook is shown, of the credentials that there are by `host:port`, `*.example.com:port` or, for port 443, the
 * same without a port; `*` is for all others (k8s.io/apiserver, pkg/util/webhook/authentication.go).
 */
export function credentialsFor(
  credentials: Readonly<Record<string, Credentials>>,
  { url, service }: ClientConfig,
): Credentials | undefined {
  const { hostname, port } = service
    ? { hostname: `${service.name}.${service.namespace}.svc`, port: String(service.port) }
    : new URL(url);
  const at = port || DEFAULT_PORT;
  const names = [...namesFor(`${hostname}:${at}`), ...(at === DEFAULT_PORT ? namesFor(hostname) : []), '*'];
  const name = names.find((candidate) => Object.hasOwn(credentials, candidate));
  return name === undefined ? undefined : credentials[name];
}
