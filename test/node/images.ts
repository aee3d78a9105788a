/** The images that every test node has. They stand in for the published ones, which a node cannot pull. */
import { chmodSync, existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { manifest } from './addons.ts';
import { type Layer, packImages } from './image-archive.ts';
import {
  CONDA,
  cached,
  cachePath,
  DEBIAN,
  ENVIRONMENT,
  IPTABLES_COMMANDS,
  KUBELETS,
  type KubeletVersion,
  libraryFolder,
  sources,
} from './programs.ts';
import { run } from './run.ts';

export const PAUSE = 'registry.k8s.io/pause:3.10.2';
export const BUSYBOX = 'registry.k8s.io/e2e-test-images/busybox:1.37.0-1';
const imageOf = (addon: 'kube-proxy' | 'coredns'): string => /image: (\S+)/.exec(manifest(addon))![1]!;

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

const iptables: Layer = async (files) => {
  const { LD_LIBRARY_PATH, XTABLES_LIBDIR } = ENVIRONMENT;
  await files.program('/sbin/xtables-nft-multi', join(DEBIAN, 'usr/sbin/xtables-nft-multi'), LD_LIBRARY_PATH);
  for (const name of IPTABLES_COMMANDS) files.link(`/sbin/${name}`, 'xtables-nft-multi');
  files.copy(join(libraryFolder('/'), 'xtables'), XTABLES_LIBDIR);
  await files.libraries(join(XTABLES_LIBDIR, 'libxt_statistic.so'), LD_LIBRARY_PATH);
};

/** Returns the archive. kube-proxy has the kubelet's version, whatever its tag says. */
export async function baseImages(version: KubeletVersion): Promise<string> {
  const [proxyName, dnsName] = [imageOf('kube-proxy'), imageOf('coredns')];
  const proxy: Layer = (files) => files.program('/usr/local/bin/kube-proxy', join(KUBELETS[version], 'kube-proxy'));
  const recipe = [CONDA, DEBIAN, KUBELETS[version], proxyName, dnsName, ...sources('images.ts', 'image-archive.ts')];
  const folder = cachePath('base-images', ...recipe);
  await cached(folder, (into) =>
    packImages(join(into, 'images.tar'), [
      { names: [PAUSE], layers: [pause], entrypoint: ['/pause', '-P'] },
      { names: [BUSYBOX], layers: [busybox], command: ['sh'] },
      { names: [dnsName], layers: [coredns], entrypoint: ['/coredns'] },
      { names: [proxyName], layers: [iptables, proxy] },
    ]),
  );
  return join(folder, 'images.tar');
}
