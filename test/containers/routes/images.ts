/** The charts' images, under their published names. Each has the application's own program, built from its Go module. */
import { basename, join } from 'node:path';
import { type Image, type Layer, packImages } from '../../node/image-archive.ts';
import { busybox } from '../../node/images.ts';
import { cached, cachePath, DEBIAN, libraryFolder, sources, unpackDebian } from '../../node/programs.ts';
import { build } from '../../node/runtime.ts';
import type { ChartName } from './charts.ts';

interface Application {
  module: string;
  version: string;
  packages: string[];
  repository: string;
  tag: string;
  /** Without one, the chart's command is `./PROGRAM`. */
  entrypoint?: string[];
  tools?: Layer[];
}

const WGET = cachePath('wget');

/** Flagger's probes pass flags that Debian's busybox lacks. */
const wget: Layer = async (files) => {
  await cached(WGET, (folder) => unpackDebian(folder, ['wget']));
  await files.program('/bin/wget', join(WGET, 'usr/bin/wget'), libraryFolder(WGET));
};

export const APPLICATIONS = {
  podinfo: {
    module: 'github.com/stefanprodan/podinfo',
    // Its tags have no "v", so Go knows a release only by its commit.
    version: '1.8.1-0.20250910200901-e86405a8674e',
    packages: ['/cmd/podinfo', '/cmd/podcli'],
    repository: 'ghcr.io/stefanprodan/podinfo',
    tag: '6.9.2',
  },
  'prometheus-pushgateway': {
    module: 'github.com/prometheus/pushgateway',
    version: '1.11.3',
    packages: [''],
    repository: 'quay.io/prometheus/pushgateway',
    tag: 'v1.11.3',
    entrypoint: ['/bin/pushgateway'],
  },
  alertmanager: {
    module: 'github.com/prometheus/alertmanager',
    version: '0.31.1',
    packages: ['/cmd/alertmanager'],
    repository: 'quay.io/prometheus/alertmanager',
    tag: 'v0.31.1',
    entrypoint: ['/bin/alertmanager'],
  },
  flagger: {
    module: 'github.com/fluxcd/flagger',
    version: '1.44.0',
    packages: ['/cmd/flagger'],
    repository: 'ghcr.io/fluxcd/flagger',
    tag: '1.44.0',
    tools: [wget],
  },
} satisfies Record<ChartName, Application>;

const programsOf = ({ module, version, packages }: Application): string =>
  cachePath('application', module, version, ...packages);

function imageOf(application: Application): Image {
  const { module, packages, repository, tag, entrypoint, tools = [] } = application;
  const programs: Layer = (files) => {
    for (const path of packages) {
      const name = basename(module + path);
      files.copy(`/bin/${name}`, join(programsOf(application), 'bin', name));
      if (entrypoint === undefined) files.link(`/${name}`, `bin/${name}`);
    }
  };
  return { names: [`${repository}:${tag}`], layers: [busybox, ...tools, programs], entrypoint };
}

const recipe = sources('images.ts', 'image-archive.ts', '../containers/routes/images.ts');
const ARCHIVES = cachePath('application-images', DEBIAN, ...recipe);

export const archiveOf = (name: ChartName): string => join(ARCHIVES, `${name}.tar`);

/** Needs the network. */
export const buildImages = (): Promise<void> =>
  cached(ARCHIVES, async (folder) => {
    for (const [name, application] of Object.entries<Application>(APPLICATIONS)) {
      await cached(programsOf(application), (into) => build(into, { ...application, env: { CGO_ENABLED: '0' } }));
      await packImages(join(folder, `${name}.tar`), [imageOf(application)]);
    }
  });
