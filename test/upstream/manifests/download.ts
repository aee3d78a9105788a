/** Puts a file with a pinned checksum into a cache. */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Manifest {
  name: string;
  /** If there are several, the file is their bodies in order, each followed by a YAML document separator. */
  urls: readonly string[];
  /** Of the whole file. */
  sha256: string;
}

export interface Folders {
  cache: string;
  /** A file of the same name in this folder is used instead of a download. */
  offline?: string | undefined;
}

const SEPARATOR = Buffer.from('\n---\n');
const TIMEOUT_MS = 120_000;

const checksum = (content: Buffer): string => createHash('sha256').update(content).digest('hex');

/** Returns the path in the cache. A corrupt entry is replaced. Throws, and leaves no entry, if that is impossible. */
export async function cacheManifest(manifest: Manifest, { cache, offline }: Folders): Promise<string> {
  const path = join(cache, manifest.name);
  if (existsSync(path) && checksum(readFileSync(path)) === manifest.sha256) return path;
  const copy = offline === undefined ? undefined : join(offline, manifest.name);
  try {
    const content = copy !== undefined && existsSync(copy) ? readCopy(manifest, copy) : await download(manifest);
    mkdirSync(cache, { recursive: true });
    writeAtomically(path, content);
    return path;
  } catch (error) {
    // A concurrent run may have stored a good copy meanwhile.
    if (existsSync(path) && checksum(readFileSync(path)) !== manifest.sha256) rmSync(path, { force: true });
    throw error;
  }
}

function readCopy(manifest: Manifest, path: string): Buffer {
  return verified(manifest, readFileSync(path), path);
}

async function download(manifest: Manifest): Promise<Buffer> {
  const parts: Buffer[] = [];
  for (const url of manifest.urls) {
    parts.push(await get(manifest.name, url));
    if (manifest.urls.length > 1) parts.push(SEPARATOR);
  }
  return verified(manifest, Buffer.concat(parts), manifest.urls.join(', '));
}

async function get(name: string, url: string): Promise<Buffer> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const body = Buffer.from(await response.arrayBuffer());
    if (!response.ok) throw new Error(`status ${response.status}`);
    return body;
  } catch (error) {
    const { message, cause } = error as Error;
    const reason = cause instanceof Error ? `${message} (${cause.message})` : message;
    const advice = `To work offline, put the file in $GUNWALE_TEST_MATERIAL/manifests.`;
    throw new Error(`${name}: cannot download ${url}: ${reason}. ${advice}`, { cause: error });
  }
}

function verified({ name, sha256 }: Manifest, content: Buffer, source: string): Buffer {
  const found = checksum(content);
  if (found !== sha256) throw new Error(`${name}: expected SHA-256 ${sha256}, but got ${found} from ${source}`);
  return content;
}

/** Concurrent suites share the cache, so none may see a partial file. */
function writeAtomically(path: string, content: Buffer): void {
  const temporary = `${path}.${randomUUID()}.tmp`;
  try {
    writeFileSync(temporary, content);
    renameSync(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}
