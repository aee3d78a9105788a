/** The flags with which the person who runs a host sets up its nodes. No field of a Cluster leads to them. */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { posix, resolve } from 'node:path';
import { pemCertificates } from '../../util/pem.ts';
import { readGiven } from '../files/files.ts';
import { UsageError } from '../usage.ts';
import { reject, type ValueType } from './values.ts';

/** Each value is in its flag's own syntax, with absolute paths. */
export interface NodeSettings {
  'node-image'?: string | undefined;
  'node-mount'?: string[] | undefined;
  'node-registry'?: string[] | undefined;
  'node-ca'?: string[] | undefined;
}

export interface Mount {
  source: string;
  target: string;
  isReadOnly: boolean;
}

/** A node needs these as they are. */
const OWN_FOLDERS = ['/', '/etc', '/run', '/usr', '/usr/local', '/usr/local/bin', '/var', '/var/lib'];
const OWN_TREES = /^\/(?:dev|proc|sys|bin|sbin|lib|lib64|run\/(?:gunwale|host-mounts)|usr\/s?bin)(?:\/|$)/;
/** A host name or an IPv4 address, and a port. */
const REGISTRY_NAME = /^[a-z\d][a-z\d.-]*(?::\d+)?$/i;

export function parseMount(text: string): Mount {
  const [, source, path, mode] =
    /^((?:[a-z]:[\\/])?[^:]+):(\/[^:]*)(?::(ro|rw))?$/i.exec(text) ??
    reject('must be HOST_PATH:NODE_PATH or HOST_PATH:NODE_PATH:ro, with an absolute NODE_PATH');
  const target = posix.resolve(path!);
  if (OWN_FOLDERS.includes(target) || OWN_TREES.test(target)) reject(`${target} would hide files that the node needs`);
  return { source: resolve(source!), target, isReadOnly: mode?.toLowerCase() === 'ro' };
}

/** Throws UsageError. */
export function requireMountSource({ source }: Mount): void {
  if (!existsSync(source)) throw new UsageError(`${source}, which --node-mount names, does not exist.`);
}

export function parseRegistry(text: string): { name: string; url: string } {
  const [, given, address = ''] = /^(?:([^=/]*)=)?(.*)$/s.exec(text)!;
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol))
    return reject('must be URL or REGISTRY=URL, such as http://localhost:5000 or docker.io=https://mirror.example');
  if (url.username || url.password || url.search || url.hash)
    reject('takes no credentials and no query in its URL: give the pods imagePullSecrets');
  const name = given ?? url.host;
  if (!REGISTRY_NAME.test(name)) reject(`${JSON.stringify(name)} is not the name of a registry, such as docker.io`);
  return { name, url: url.href };
}

function certificatesIn(path: string): string[] {
  const blocks = pemCertificates(readGiven('CA file', path));
  if (blocks.length === 0) throw new UsageError(`The CA file ${path} has no certificate in PEM format.`);
  return blocks.map((text, index) => {
    try {
      return new X509Certificate(text).toString();
    } catch {
      throw new UsageError(`Certificate ${index + 1} of the CA file ${path} is damaged.`);
    }
  });
}

/** Only the certificates, because such a file may hold the CA's key too. Throws UsageError. */
export const readAuthorities = (paths: readonly string[] = []): string => paths.flatMap(certificatesIn).join('');

/** An empty value clears the list. */
const listOf = (placeholder: string, normalize: (text: string) => string): ValueType<string[]> => ({
  placeholder,
  repeatable: true,
  read: (text, previous = []) => (text === '' ? [] : [...previous, normalize(text)]),
});

export const mountList = listOf('HOST_PATH:NODE_PATH[:ro]', (text) => {
  const mount = parseMount(text);
  if (!existsSync(mount.source)) reject(`${mount.source} does not exist`);
  return `${mount.source}:${mount.target}${mount.isReadOnly ? ':ro' : ''}`;
});

export const registryList: ValueType<string[]> = {
  ...listOf('[REGISTRY=]URL', (text) => {
    parseRegistry(text);
    return text;
  }),
  isSensitive: true,
};

export const authorityList = listOf('FILE', (text) => resolve(text));
