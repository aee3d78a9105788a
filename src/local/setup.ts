/** What a local server makes of its flags, the files that they name, and the keys in its data folder. */
import { join } from 'node:path';
import { normalizeAddress } from '../apiserver/config/fields/network.ts';
import { PKI } from './data/data-folder.ts';
import { warn } from './files/files.ts';
import { serverAddresses } from './flags/network.ts';
import { identityOf } from './flags/readers/identity.ts';
import { protocolOf, servingFlags } from './flags/tls.ts';
import { localHost, type Trust } from './kubeconfig/kubeconfig.ts';
import type { Options } from './options.ts';
import { type ClusterKeys, clusterKeys, keepServer, readKeyFolder, serverNames } from './pki/certificates.ts';
import { readCertificateChain } from './pki/pem.ts';
import {
  certificateFor,
  defaultPairFiles,
  isSignedBy,
  readNamedCertificates,
  readServingCertificate,
  readServingCertificates,
  type ServingCertificates,
  serverNameFor,
  trustFor,
} from './pki/serving-certificates.ts';
import { isPresent, readStoredPair } from './pki/stored-pair.ts';
import { bundleOf, hasName, parseBundle } from './pki/x509.ts';
import { type Settings, settingsWithDefaults } from './settings.ts';

export interface Setup {
  /** Of the flags alone. */
  settings: Settings;
  /** With the cluster's keys. */
  fields: Settings;
  certificates: ServingCertificates;
  trust: Trust;
}

/** The Worker would reject every client certificate because of one damaged CA. */
function checkClientAuthorities({ values }: Options): void {
  for (const flag of ['client-ca-file', 'requestheader-client-ca-file'])
    if (typeof values[flag] === 'string') readCertificateChain(`--${flag}`, values[flag]);
}

/** Reads every file and changes none, so that a mistake leaves no trace. Throws UsageError. */
export function checkInputs(options: Options): Settings {
  const settings = settingsWithDefaults(options);
  checkClientAuthorities(options);
  protocolOf(options);
  readKeyFolder(join(options.data, PKI));
  const files = defaultPairFiles(options);
  if (files.given || readStoredPair(files).own) readServingCertificate(options, files);
  readNamedCertificates(options);
  return settings;
}

const extraNames = (options: Options): string[] => servingFlags.values(options)['tls-san'] ?? [];

/** The addresses of the `kubernetes` Service to certify before the stored one is known. A kept certificate has that already. */
export const firstServiceAddresses = (options: Options): string[] =>
  isPresent(defaultPairFiles(options).key) ? [] : [serverAddresses(options)[0]];

/** Generates and renews what is needed. Throws UsageError. */
export async function prepareKeys(options: Options, serviceAddresses: readonly string[]): Promise<ClusterKeys> {
  const own = [serverAddresses(options)[1], localHost(options.bindAddress), ...extraNames(options)];
  const [first, ...others] = [...serviceAddresses, ...own].map(normalizeAddress);
  const names = serverNames(first!, others);
  const folder = join(options.data, PKI);
  const keys = await clusterKeys(folder, names);
  const files = defaultPairFiles(options);
  // Programs that start kube-apiserver take apiserver.crt as their CA file.
  if (!files.given && servingFlags.values(options)['cert-dir'] !== undefined)
    await keepServer(readStoredPair(files), keys.ca, names, keys.ca.cert + keys.caIssuers);
  return keys;
}

/** Adds the cluster's own keys, where the flags name no others. */
export const withKeys = (options: Options, settings: Settings, keys: ClusterKeys): Settings => ({
  ...settings,
  clientCA: keys.ca.cert + (settings.clientCA ?? ''),
  serverCA: settings.serverCA ?? keys.ca.cert,
  ...identityOf(options.given, keys),
  serviceAccountKeys: keys.serviceAccount,
});

/** Throws UsageError. */
export function readSetup(options: Options, settings: Settings, keys: ClusterKeys): Setup {
  checkClientAuthorities(options);
  const certificates = readServingCertificates(options, keys);
  const roots = parseBundle(String(settings.serverCA ?? ''));
  const trusted = trustFor(certificates, [...certificates.authorities, ...roots]);
  const authority = bundleOf(trusted);
  const { file, chain } = certificates.default;
  if (roots.length > 0 && !isSignedBy(certificates.default, roots) && !bundleOf(roots).includes(String(chain[0])))
    warn('serving certificate', file, 'it is not signed by a CA in --root-ca-file, so pods cannot verify it');
  return {
    settings,
    fields: withKeys(options, { ...settings, serverCA: settings.serverCA ?? authority }, keys),
    certificates,
    trust: { authority, serverName: serverNameFor(certificates, trusted, localHost(options.bindAddress)) },
  };
}

/** A user's certificate is not issued again to add them. */
export function warnOfMissingNames(options: Options, { certificates }: Setup, serviceAddress: string): void {
  const { file, chain } = certificates.default;
  if (!hasName(chain[0]!, serviceAddress))
    warn('serving certificate', file, `it lacks ${serviceAddress}, the address at which pods look for the server`);
  for (const name of defaultPairFiles(options).given ? [] : extraNames(options))
    if (!hasName(certificateFor(certificates, name).chain[0]!, name))
      warn('serving certificate', file, `it is not generated, so --tls-san cannot add ${name}`);
}
