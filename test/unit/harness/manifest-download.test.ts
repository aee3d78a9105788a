import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { manifestFolders } from '../../upstream/manifests/cache.ts';
import { cacheManifest, type Manifest } from '../../upstream/manifests/download.ts';
import { MANIFESTS } from '../../upstream/manifests/sources.ts';

const [POD, SERVICE] = ['kind: Pod\n', 'kind: Service\n'];
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

let requests: string[] = [];
const server = createServer(({ url }, response) => {
  requests.push(url!);
  if (url === '/pod') response.end(POD);
  else if (url === '/service') response.end(SERVICE);
  else if (url === '/truncated')
    response.writeHead(200, { 'Content-Length': POD.length }).write(POD.slice(0, 4), () => response.destroy());
  else response.writeHead(404).end('Not Found');
});
const urlOf = (path: string): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;

function manifest(paths: string[], content = POD): Manifest {
  return { name: 'app.yaml', urls: paths.map(urlOf), sha256: sha256(content) };
}

const filesOf = (folder: string): Record<string, string> =>
  Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]));

beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void server.close());
beforeEach(() => {
  requests = [];
});

describe('a manifest', () => {
  test('is downloaded once, into a folder that need not exist', async () => {
    const cache = join(temporaryFolder(), 'new');
    expect(await cacheManifest(manifest(['/pod']), { cache })).toBe(join(cache, 'app.yaml'));
    await cacheManifest(manifest(['/pod']), { cache });
    expect(filesOf(cache)).toEqual({ 'app.yaml': POD });
    expect(requests).toEqual(['/pod']);
  });

  test('of several files has a separator after each', async () => {
    const [cache, joined] = [temporaryFolder(), `${SERVICE}\n---\n${POD}\n---\n`];
    await cacheManifest(manifest(['/service', '/pod'], joined), { cache });
    expect(filesOf(cache)).toEqual({ 'app.yaml': joined });
  });

  test('is stored once by concurrent runs', async () => {
    const cache = temporaryFolder();
    await Promise.all([1, 2, 3].map(() => cacheManifest(manifest(['/pod']), { cache })));
    expect(filesOf(cache)).toEqual({ 'app.yaml': POD });
  });
});

describe('a failed download names its cause and leaves no file', () => {
  test.each([
    ['a wrong checksum', ['/service'], `expected SHA-256 ${sha256(POD)}, but got ${sha256(SERVICE)} from URL`],
    ['a 404', ['/gone'], 'cannot download URL: status 404. To work offline'],
    ['a 404 for a later file', ['/pod', '/gone'], 'cannot download URL: status 404'],
    ['a truncated body', ['/truncated'], 'cannot download URL: terminated'],
  ])('%s', async (_, paths, message) => {
    const cache = temporaryFolder();
    const expected = `app.yaml: ${message.replace('URL', urlOf(paths.at(-1)!))}`;
    await expect(cacheManifest(manifest(paths), { cache })).rejects.toThrow(expected);
    expect(filesOf(cache)).toEqual({});
  });
});

describe('a corrupt cache entry', () => {
  test('is replaced', async () => {
    const cache = temporaryFolder({ 'app.yaml': 'kind: P' });
    await cacheManifest(manifest(['/pod']), { cache });
    expect(filesOf(cache)).toEqual({ 'app.yaml': POD });
  });

  test('is removed if the download fails', async () => {
    const cache = temporaryFolder({ 'app.yaml': 'kind: P' });
    await expect(cacheManifest(manifest(['/gone']), { cache })).rejects.toThrow('status 404');
    expect(filesOf(cache)).toEqual({});
  });
});

describe('GUNWALE_TEST_MATERIAL', () => {
  const foldersWith = (files: Record<string, string>) =>
    manifestFolders({ XDG_CACHE_HOME: temporaryFolder(), GUNWALE_TEST_MATERIAL: temporaryFolder(files) });

  test('fills the cache without a request', async () => {
    const folders = foldersWith({ 'manifests/app.yaml': POD });
    await cacheManifest(manifest(['/pod']), folders);
    expect(filesOf(folders.cache)).toEqual({ 'app.yaml': POD });
    expect(requests).toEqual([]);
  });

  test('is an error where its file has another checksum', async () => {
    const folders = { ...foldersWith({ 'manifests/app.yaml': SERVICE }), cache: temporaryFolder() };
    const message = `but got ${sha256(SERVICE)} from ${join(folders.offline!, 'app.yaml')}`;
    await expect(cacheManifest(manifest(['/pod']), folders)).rejects.toThrow(message);
    expect(filesOf(folders.cache)).toEqual({});
    expect(requests).toEqual([]);
  });

  test('leaves a file that it lacks to be downloaded', async () => {
    await cacheManifest(manifest(['/pod']), foldersWith({}));
    expect(requests).toEqual(['/pod']);
  });

  test('has no default', () => {
    expect(manifestFolders({}).offline).toBeUndefined();
  });
});

test.each(MANIFESTS)('$name is pinned to a commit, over https', ({ urls }) => {
  expect(urls.length).toBeGreaterThan(0);
  for (const { protocol, pathname } of urls.map((url) => new URL(url))) {
    expect(protocol).toBe('https:');
    expect(pathname.split('/')[3]).toMatch(/^[0-9a-f]{40}$/);
  }
});
