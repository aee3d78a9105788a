/** Completes a test's flags with those that upstream's test server sets by itself. */
import { appendFileSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Flag, flagOf, lastValue, withDefaults } from './server.ts';

const FILE_FLAG = /-file$|^auth\w+-config$/;
const REPLACED = ['token-auth-file', 'etcd-servers', 'etcd-prefix', 'emulated-version'];

/** `args` are --NAME=VALUE, with paths relative to `cwd`. The test's tokens are added to the file in `folder`. */
export function serverFlags(args: readonly string[], folder: string, cwd: string): Flag[] {
  const given = args
    .map(flagOf)
    .map(([name, value]): Flag => [name, value !== '' && FILE_FLAG.test(name) ? resolve(cwd, value) : value]);
  const tokens = lastValue(given, 'token-auth-file');
  if (tokens) appendFileSync(join(folder, 'tokens.csv'), readFileSync(tokens));
  const isIPv6 = lastValue(given, 'service-cluster-ip-range')?.split(',')[0]?.includes(':');
  return withDefaults(
    given.filter(([name]) => !REPLACED.includes(name)),
    {
      'emulated-version': lastValue(given, 'emulated-version')!,
      'cert-dir': folder,
      'token-auth-file': join(folder, 'tokens.csv'),
      'client-ca-file': join(folder, 'client-ca.crt'),
      'requestheader-client-ca-file': join(folder, 'proxy-ca.crt'),
      'requestheader-username-headers': 'X-Remote-User',
      'requestheader-group-headers': 'X-Remote-Group',
      'requestheader-extra-headers-prefix': 'X-Remote-Extra-',
      'service-account-issuer': 'https://foo.bar.example.com',
      'service-account-signing-key-file': join(folder, 'sa.key'),
      'service-account-key-file': join(folder, 'sa.key'),
      'service-cluster-ip-range': '10.0.0.0/16',
      // Published in Endpoints, where loopback is invalid, and never dialed.
      'advertise-address': isIPv6 ? '2001:db8::1' : '192.0.2.1',
    },
  );
}
