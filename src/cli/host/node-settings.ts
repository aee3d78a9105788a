/** Turns the flags that a host has for its nodes into the engine's arguments and a node's configuration. */
import {
  type NodeSettings,
  parseMount,
  parseRegistry,
  readAuthorities,
  requireMountSource,
} from '../../local/flags/node-settings.ts';
import { type NodeConfiguration, stagedMount } from '../container-node/protocol.ts';
import { isLoopback } from '../shared/client.ts';
import { endpointOf, loopbackProxies, proxyVariables, withPlainLocalhost } from './proxy.ts';

export interface AppliedSettings {
  /** Of `run`. */
  flags: string[];
  /** Whether pods can write to the host's files. */
  writesToHost: boolean;
  configuration: Pick<NodeConfiguration, 'mounts' | 'registries' | 'authorities' | 'forwards'>;
}

/** Reads the files again for each start of a node. Throws UsageError. */
export function applySettings(settings: NodeSettings): AppliedSettings {
  // A mount inside another must follow it.
  const mounts = (settings['node-mount'] ?? []).map(parseMount).toSorted((a, b) => a.target.length - b.target.length);
  // Docker would create a missing folder.
  for (const mount of mounts) requireMountSource(mount);
  const registries = (settings['node-registry'] ?? [])
    .map(parseRegistry)
    .map(({ name, url }) => ({ name, url: withPlainLocalhost(url).href.replace(/\/$/, '') }));
  const local = [...loopbackProxies().map(({ url }) => url), ...registries.map(({ url }) => new URL(url))];
  const endpoints = local.filter(({ href }) => isLoopback(href)).map(endpointOf);
  const forwards = new Map(endpoints.map((one) => [`${one.host.replace('localhost', '127.0.0.1')}:${one.port}`, one]));
  return {
    flags: [
      ...mounts.map(
        ({ source, isReadOnly }, index) => `--volume=${source}:${stagedMount(index)}${isReadOnly ? ':ro' : ''}`,
      ),
      ...proxyVariables().map((variable) => `--env=${variable}`),
    ],
    writesToHost: mounts.some(({ isReadOnly }) => !isReadOnly),
    configuration: {
      mounts: mounts.map(({ target, isReadOnly }) => ({ path: target, isReadOnly })),
      registries,
      authorities: readAuthorities(settings['node-ca']),
      forwards: [...forwards.values()],
    },
  };
}
