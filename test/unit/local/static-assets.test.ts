import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { staticAsset } from '../../../src/local/static-assets.ts';
import { CLIENT_CHECKSUM_PATH, CLIENT_PATH } from '../../../src/util/client-download.ts';

vi.mock('node:fs', async (original) => ({
  ...(await original<typeof import('node:fs')>()),
  readFileSync: (path: string) => Buffer.from(path.endsWith('.sha256') ? 'checksum' : 'client'),
}));
vi.mock('node:zlib', async (original) => {
  const zlib = await original<typeof import('node:zlib')>();
  return { ...zlib, gzipSync: vi.fn(zlib.gzipSync) };
});

test('a file is compressed once, when a client first asks for that', () => {
  const compressed = (): string[] => vi.mocked(gzipSync).mock.calls.map(([plain]) => String(plain));
  staticAsset(CLIENT_CHECKSUM_PATH, 'GET', 'gzip');
  expect(String(staticAsset(CLIENT_PATH, 'GET').body)).toBe('client');
  expect(compressed()).toEqual(['checksum']);
  for (let i = 0; i < 2; i++) expect(String(gunzipSync(staticAsset(CLIENT_PATH, 'GET', 'gzip').body))).toBe('client');
  expect(compressed()).toEqual(['checksum', 'client']);
});
