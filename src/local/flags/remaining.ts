/** Flags that keys.ts and network.ts replace by declaring them. */
import { clusterSigningOf, proxyClientOf } from '../identity-flags.ts';
import { type FlagGroup, flagGroup, setting } from './group.ts';
import { file, ipAddress, string } from './values.ts';

const pem = { type: file, help: 'PEM file' };

export const remainingFlags: readonly FlagGroup[] = [
  setting('advertise-address', 'advertiseAddress', { type: ipAddress, help: 'endpoint of the kubernetes Service' }),
  setting('service-cluster-ip-range', 'serviceClusterIPRange', { type: string(), help: 'addresses of Services' }),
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
