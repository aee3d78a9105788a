import { gunzipSync } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { testApp } from '../../../support/app.ts';

vi.stubGlobal('IdentityTransformStream', TransformStream);

const PATH = '/api/v1/namespaces/default/configmaps';

/** The encoding and added names of a streamed list, during which one more object is created. */
async function streamList(settings: object): Promise<[string | null, string[]]> {
  const app = await testApp(['default'], undefined, settings);
  await app.call('POST', PATH, { metadata: { name: 'a' }, data: { large: 'x'.repeat(200_000) } });
  const url = `https://test${PATH}?watch=1&allowWatchBookmarks=true&timeoutSeconds=1`;
  const response = await app.fetch(new Request(url, { headers: { 'accept-encoding': 'gzip' } }));
  const [body] = await Promise.all([response.arrayBuffer(), app.call('POST', PATH, { metadata: { name: 'b' } })]);
  const encoding = response.headers.get('content-encoding');
  const lines = new TextDecoder()
    .decode(encoding === null ? body : gunzipSync(body))
    .trim()
    .split('\n');
  const added = lines.map((line) => JSON.parse(line)).filter(({ type }) => type === 'ADDED');
  return [encoding, added.map(({ object }) => object.metadata.name)];
}

test.concurrent.each([
  ['1.37', {}, 'gzip'],
  ['1.37', { APIResponseCompression: false }, 'gzip'],
  ['1.37', { WatchListCompression: false }, null],
  ['1.36', {}, null],
])(
  'on %s with the gates %j, a streamed list has the encoding %s',
  async (kubernetesVersion, featureGates, encoding) => {
    expect(await streamList({ kubernetesVersion, featureGates })).toEqual([encoding, ['a', 'b']]);
  },
);
