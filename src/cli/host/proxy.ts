/** The proxy of the host's environment, for builds and for the nodes' pulls. */
import { isLinux } from '../../local/platform/system.mjs';
import type { Endpoint } from '../container-node/protocol.ts';
import { isLoopback } from '../shared/client.ts';
import type { EngineInfo } from './engine-info.ts';

const bothCases = (...names: string[]): string[] => names.flatMap((name) => [name, name.toLowerCase()]);
const URL_VARIABLES = bothCases('HTTP_PROXY', 'HTTPS_PROXY');
const DEFAULT_PORTS: Readonly<Record<string, number>> = { 'http:': 80, 'https:': 443 };
const SOCKS_PORT = 1080;

/** Those that are set. An engine gets only their names, because a value may hold a password. */
export const proxyVariables = (): string[] =>
  [...URL_VARIABLES, ...bothCases('NO_PROXY')].filter((name) => process.env[name]);

export const endpointOf = ({ hostname, port, protocol }: URL): Endpoint => ({
  host: hostname.replace(/^\[(.*)\]$/, '$1'),
  port: Number(port) || (DEFAULT_PORTS[protocol] ?? SOCKS_PORT),
});

/** Only some resolvers know the names below `localhost`. */
export function withPlainLocalhost(address: string): URL {
  const url = new URL(address);
  if (url.hostname.endsWith('.localhost')) url.hostname = 'localhost';
  return url;
}

/** In a container, such an address is the container's own. */
export function loopbackProxies(): { variable: string; url: URL }[] {
  return URL_VARIABLES.flatMap((variable) => {
    const value = process.env[variable] ?? '';
    const address = value.includes('://') ? value : `http://${value}`;
    return URL.canParse(address) && isLoopback(address) ? [{ variable, url: withPlainLocalhost(address) }] : [];
  });
}

/** How a build reaches a proxy on loopback: by the name that a VM has for this machine, or on this machine's network. */
export function buildProxy(
  { isPodman, isDesktop }: EngineInfo,
  isOnLinux: boolean = isLinux,
): { flags: string[]; env: NodeJS.ProcessEnv } {
  const proxies = loopbackProxies();
  if (proxies.length === 0) return { flags: [], env: {} };
  if (isOnLinux && !isDesktop) return { flags: ['--network=host'], env: {} };
  for (const { url } of proxies) url.hostname = isPodman ? 'host.containers.internal' : 'host.docker.internal';
  return { flags: [], env: Object.fromEntries(proxies.map(({ variable, url }) => [variable, url.href])) };
}
