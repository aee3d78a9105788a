/** Builds and fetches the programs of these suites, into the cache of the test nodes. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { packImages } from '../../node/image-archive.ts';
import { buildNodePrograms, cached, cachePath, goBuild, sources } from '../../node/programs.ts';
import { run } from '../../node/run.ts';

const moduleOf = (name: string): string => join(import.meta.dirname, '..', name);
const K9S_PACKAGE = 'k9s=0.50.18';
const KUBEADM_PACKAGE = 'k8s.io/kubernetes/cmd/kubeadm';

export const METRICS_SERVER = cachePath('metrics-server', ...sources('../clients/metrics-server/go.mod'));
export const CLOUD_PROVIDER = cachePath(
  'cloud-provider',
  ...sources('../clients/cloud-provider/go.mod', '../clients/cloud-provider/main.go'),
);
export const K9S = cachePath('k9s', K9S_PACKAGE);
export const KUBEADM = cachePath('kubeadm-1.36', KUBEADM_PACKAGE);

/** Fills the folder with the module's own manifests, and an image under the name that they use. */
async function buildMetricsServer(folder: string): Promise<void> {
  const [cwd, module] = [moduleOf('metrics-server'), 'sigs.k8s.io/metrics-server'];
  const program = join(folder, 'metrics-server');
  await run(['go', 'build', '-ldflags=-s -w', '-o', program, `${module}/cmd/metrics-server`], {
    cwd,
    env: { CGO_ENABLED: '0' },
  });
  const source = (await run(['go', 'list', '-m', '-f', '{{.Dir}}', module], { cwd })).trim();
  await run(['cp', '-r', '--no-preserve=mode', join(source, 'manifests/base'), join(folder, 'manifests')]);
  await packImages(join(folder, 'images.tar'), [
    {
      names: ['gcr.io/k8s-staging-metrics-server/metrics-server:master'],
      layers: [(files) => files.copy('/metrics-server', program)],
      entrypoint: ['/metrics-server'],
    },
  ]);
}

export const PREPARATIONS: Record<string, () => Promise<void>> = {
  'metrics-server': () => cached(METRICS_SERVER, buildMetricsServer),
  'cloud-provider': () =>
    cached(CLOUD_PROVIDER, (folder) =>
      run(['go', 'build', '-ldflags=-s -w', '-o', join(folder, 'manager'), '.'], { cwd: moduleOf('cloud-provider') }),
    ),
  k9s: () =>
    cached(K9S, (folder) => {
      rmSync(folder, { recursive: true });
      return run(['micromamba', 'create', '-qy', '--no-deps', '-p', folder, '-c', 'conda-forge', K9S_PACKAGE]);
    }),
  'kubeadm-1.36': async () => {
    await buildNodePrograms();
    await cached(KUBEADM, (folder) => goBuild(folder, [KUBEADM_PACKAGE]));
  },
};
