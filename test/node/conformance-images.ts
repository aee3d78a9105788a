/** Stand-ins for the images that conformance tests run, from Kubernetes' Go module and Debian. */

import { chmodSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PATCH_VERSIONS } from '../../src/machinery/api/releases.ts';
import { BINARIES, RELEASE } from '../reference/release.ts';
import { kubernetesSource } from '../upstream/programs.ts';
import { type Image, type Layer, packImages } from './image-archive.ts';
import { busybox } from './images.ts';
import { cached, cachePath, goBuild, libraryFolder, sources, unpackDebian } from './programs.ts';

const DEBIAN_PACKAGES = ['bind9-dnsutils', 'curl', 'netcat-openbsd', 'nginx'];
const GO_PACKAGES = ['kubernetes/test/images/agnhost', 'kubernetes/test/images/nonewprivs', 'sample-apiserver'];
const TOOLS = cachePath('image-tools', ...DEBIAN_PACKAGES);
const BUILT = cachePath('image-programs', PATCH_VERSIONS[RELEASE], ...GO_PACKAGES);
const NGINX = `user root;
error_log stderr;
pid /tmp/nginx.pid;
events {}
http {
  access_log /dev/stdout;
  server { listen 80; root /usr/share/nginx/html; }
}
`;

/** The tags that the release's tests use for an image, each with its registry. */
function namesOf(image: string, prefix = 'registry.k8s.io/e2e-test-images'): string[] {
  const manifest = readFileSync(join(kubernetesSource(), 'test/utils/image/manifest.go'), 'utf8');
  return [...manifest.matchAll(/Config\{list\.(\w+), "([\w-]+)", "([\w.-]+)"\}/g)]
    .filter(([, registry, name]) => name === image && registry !== 'PrivateRegistry')
    .map(([, , , tag]) => `${prefix}/${image}:${tag}`);
}

function images(upstream: string): Image[] {
  const tools =
    (paths: Record<string, string>): Layer =>
    async (files) => {
      for (const [path, source] of Object.entries(paths)) await files.program(path, source, libraryFolder(TOOLS));
    };
  const network = tools({
    '/usr/bin/curl': join(TOOLS, 'usr/bin/curl'),
    '/usr/bin/dig': join(TOOLS, 'usr/bin/dig'),
    '/usr/bin/getent': '/usr/bin/getent',
    '/usr/bin/nc': join(TOOLS, 'bin/nc.openbsd'),
    '/usr/bin/nslookup': join(TOOLS, 'usr/bin/nslookup'),
  });
  const agnhost: Layer = async (files) => {
    await files.program('/agnhost', join(BUILT, 'agnhost'));
    files.link('/agnhost-2', 'agnhost');
    for (const file of ['localhost.crt', 'localhost.key']) files.copy(file, join(upstream, 'agnhost/porter', file));
    mkdirSync(files.place('/uploads'));
    files.write('/etc/nsswitch.conf', 'hosts: files dns\n');
    files.write('/etc/passwd', 'root:x:0:0::/:/bin/sh\nuser-defined-in-image:x:1000:1000::/:/bin/sh\n');
    files.write('/etc/group', 'root:x:0:\ngroup-defined-in-image:x:50000:user-defined-in-image\n');
  };
  const nginx: Layer = async (files) => {
    await tools({ '/usr/sbin/nginx': join(TOOLS, 'usr/sbin/nginx') })(files);
    files.write('/etc/nginx/nginx.conf', NGINX);
    files.write('/usr/share/nginx/html/index.html', 'Welcome to nginx!\n');
    mkdirSync(files.place('/var/lib/nginx'));
  };
  const nonewprivs: Layer = async (files) => {
    await files.program('/usr/local/bin/nnp', join(BUILT, 'nonewprivs'));
    chmodSync(join(files.root, 'usr/local/bin/nnp'), 0o6755);
  };
  const server = { layers: [busybox, network, agnhost], entrypoint: ['/agnhost'] };
  const pet = (name: string): Image => ({
    ...server,
    names: namesOf(name),
    layers: [
      ...server.layers,
      (files) => {
        files.copy('/data.json', join(upstream, name, 'html/data.json'));
        // The ImageVolume test reads it from the published image, which is built on Alpine.
        files.write('/etc/os-release', 'NAME="Alpine Linux"\n');
      },
    ],
    command: ['test-webserver'],
  });
  return [
    { ...server, names: namesOf('agnhost'), command: ['pause'] },
    { names: namesOf('busybox'), layers: [busybox], command: ['sh'] },
    pet('kitten'),
    pet('nautilus'),
    { names: namesOf('glibc-dns-testing'), layers: server.layers, command: ['bash'] },
    {
      names: namesOf('nginx'),
      layers: [busybox, network, nginx],
      command: ['nginx', '-g', 'daemon off;'],
    },
    { names: namesOf('nonewprivs'), layers: [busybox, nonewprivs], command: ['nnp'] },
    {
      names: namesOf('sample-apiserver'),
      layers: [busybox, tools({ '/sample-apiserver': join(BUILT, 'sample-apiserver') })],
      entrypoint: ['/sample-apiserver'],
    },
    {
      names: namesOf('etcd', 'registry.k8s.io'),
      layers: [busybox, tools({ '/usr/local/bin/etcd': join(BINARIES, 'etcd') })],
    },
  ];
}

/** Returns the archive. Needs the network unless it is in the cache. */
export async function conformanceImages(): Promise<string> {
  const folder = cachePath(
    'conformance-images',
    BUILT,
    ...sources('conformance-images.ts', 'images.ts', 'image-archive.ts'),
  );
  await cached(folder, async (into) => {
    await cached(TOOLS, (tools) => unpackDebian(tools, DEBIAN_PACKAGES));
    await cached(BUILT, (built) =>
      goBuild(
        built,
        GO_PACKAGES.map((name) => `k8s.io/${name}`),
      ),
    );
    await packImages(join(into, 'images.tar'), images(join(kubernetesSource(), 'test/images')));
  });
  return join(folder, 'images.tar');
}
