/** A registry that serves the images of archives from `packImages`, for pulls only. */
import { createHash } from 'node:crypto';
import { createReadStream, mkdirSync, readFileSync, statSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { join } from 'node:path';
import { run } from '../node/run.ts';

const MANIFEST = 'application/vnd.oci.image.manifest.v1+json';

const digestOf = (content: Buffer): string => `sha256:${createHash('sha256').update(content).digest('hex')}`;
const lastPart = (name: string): string => name.slice(name.lastIndexOf('/') + 1);

/** Unpacks the archive into `folder`. An image is found by the last part of its name, in any repository. */
export async function registryOf(archive: string, folder: string): Promise<RequestListener> {
  mkdirSync(folder, { recursive: true });
  await run(['tar', '-C', folder, '-xf', archive]);
  const [blobs, manifests] = [new Map<string, string>(), new Map<string, Buffer>()];
  const digests = new Map<string, string>();
  const describe = (file: string, mediaType: string) => {
    const path = join(folder, file);
    const digest = digests.get(file) ?? digestOf(readFileSync(path));
    digests.set(file, digest);
    blobs.set(digest, path);
    return { mediaType, digest, size: statSync(path).size };
  };
  for (const { Config, Layers, RepoTags } of JSON.parse(readFileSync(join(folder, 'manifest.json'), 'utf8'))) {
    const config = describe(Config, 'application/vnd.oci.image.config.v1+json');
    const layers = Layers.map((file: string) => describe(file, 'application/vnd.oci.image.layer.v1.tar'));
    const manifest = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: MANIFEST, config, layers }));
    for (const key of [digestOf(manifest), ...RepoTags.map(lastPart)]) manifests.set(key, manifest);
  }
  return ({ url }, response) => {
    const [reference = '', kind, name] = url!.split('?')[0]!.split('/').reverse();
    const manifest = manifests.get(`${name}:${reference}`) ?? manifests.get(reference);
    if (kind === 'manifests' && manifest) {
      const headers = { 'content-type': MANIFEST, 'content-length': manifest.length };
      response.writeHead(200, { ...headers, 'docker-content-digest': digestOf(manifest) }).end(manifest);
    } else if (kind === 'blobs' && blobs.has(reference)) createReadStream(blobs.get(reference)!).pipe(response);
    else response.writeHead(404).end();
  };
}
