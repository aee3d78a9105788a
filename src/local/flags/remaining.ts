/** Flags that keys.ts replaces by declaring them. */
import { clusterSigningOf, proxyClientOf } from '../identity-flags.ts';
import { type FlagGroup, flagGroup } from './group.ts';
import { file, string } from './values.ts';

const pem = { type: file, help: 'PEM file' };

export const remainingFlags: readonly FlagGroup[] = [
  flagGroup({ 'proxy-client-cert-file': pem, 'proxy-client-key-file': pem }, (_, { given }) => proxyClientOf(given)),
  flagGroup(
    {
      'cluster-signing-cert-file': pem,
      'cluster-signing-key-file': pem,
      'cluster-signing-duration': { type: string(), help: 'lifetime' },
    },
    (_, { given }) => clusterSigningOf(given),
  ),
];
