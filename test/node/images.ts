/** The images that every test node has. They stand in for the published ones, which a node cannot pull. */
import { chmodSync, existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Layer, packImages } from './image-archive.ts';
import { CACHE, CONDA, cached, DEBIAN } from './programs.ts';
import { run } from './run.ts';

export const PAUSE = 'registry.k8s.io/pause:3.10.2';
export const BUSYBOX = 'registry.k8s.io/e2e-test-images/busybox:1.37.0-1';
export const COREDNS = 'localhost/coredns:test';

export const busybox: Layer = async (files) => {
  const program = ['bin', 'usr/bin'].map((folder) => join(DEBIAN, folder, 'busybox')).find(existsSync)!;
  for (const applet of (await run([program, '--list'])).trim().split('\n')) files.link(`/bin/${applet}`, 'busybox');
  files.copy('/bin/busybox', program);
  // Debian's build of busybox's shell drops variables with names such as a-b.
  await files.program('/bin/bash', '/bin/bash');
  files.link('/bin/sh', 'bash');
  files.write('/etc/passwd', 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n');
  files.write('/etc/group', 'root:x:0:\nnogroup:x:65534:\n');
  mkdirSync(files.place('/tmp'));
  chmodSync(join(files.root, 'tmp'), 0o1777);
};

const pause: Layer = (files) => files.program('/pause', join(DEBIAN, 'usr/bin/catatonit'));
const coredns: Layer = (files) => files.program('/coredns', join(CONDA, 'bin/coredns'));

/** Returns the archive. */
export async function baseImages(): Promise<string> {
  const folder = join(CACHE, 'base-images');
  await cached(folder, (into) =>
    packImages(join(into, 'images.tar'), [
      { names: [PAUSE], layers: [pause], entrypoint: ['/pause', '-P'] },
      { names: [BUSYBOX], layers: [busybox], command: ['sh'] },
      { names: [COREDNS], layers: [coredns], entrypoint: ['/coredns'] },
    ]),
  );
  return join(folder, 'images.tar');
}
