/** The image of a node: built from `image/Containerfile` on first use, and tagged by all that went into it. */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withTemporaryFolder } from '../../local/data/throwaway.ts';
import { readProjectFile } from '../../local/project.ts';
import { UsageError } from '../../local/usage.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { type Engine, EngineError } from './engine.ts';

const FOLDER = 'src/cli/host/image';
const FILES = [
  'Containerfile',
  'containerd.toml',
  'entrypoint.sh',
  'kubelet.conf',
  'pause-image.sh',
  'protect-host.sh',
];
export const PROXY_VARIABLES = ['HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'].flatMap((name) => [name, name.toLowerCase()]);

/** The SHA-512 of the node binaries, from Kubernetes' changelog. */
const KUBERNETES: Readonly<Record<Release, { version: string; amd64: string; arm64: string }>> = {
  '1.36': {
    version: '1.36.3',
    amd64:
      'b5add334d47bd6a13b4d69b282776bb3308e463b134b39ddde78ca23c38ca1a1eb0f32a0eedba58fbbc75b7a9ba164167cc3564b954db13e065891f7fa000b80',
    arm64:
      '3f1ada831460d716026bcfcd83e117e751cf1e493372ae42323682b02b8c2a9b5f69ee2b42e243bc74695b890399869a46da0cd8230dea2852999295e1fc78d4',
  },
  '1.37': {
    version: '1.37.3',
    amd64:
      '780a6c91d7918ac55192e0faf5242a4675413a9f21ff187ccb045d7dcce2b31be81ae04731ad390ca34e4d991a5c9e4caea28eab416d78f63eed14afea8d3a74',
    arm64:
      '25e3576d5f406895b268fedbafb6cdc5409e5a92c136d2ac403603833183866ccc841b9656a69f65e2c813d66f21aa1454bbdf4cc7dbc067fa9d96bf91053d97',
  },
};

export interface BuildOptions {
  onLine(line: string): void;
  signal?: AbortSignal | undefined;
  /** `NAME=VALUE`. These replace the defaults, as for a mirror. */
  buildArgs?: readonly string[] | undefined;
}

/** A checkout on Windows may have other line ends. */
const contextFiles = (): [name: string, text: string][] =>
  FILES.map((name) => [name, readProjectFile(`${FOLDER}/${name}`).replaceAll('\r\n', '\n')]);

function defaultArgs(release: Release): string[] {
  const { version, amd64, arm64 } = KUBERNETES[release];
  return [
    `KUBERNETES_URL=https://dl.k8s.io/v${version}`,
    `KUBERNETES_SHA512_AMD64=${amd64}`,
    `KUBERNETES_SHA512_ARM64=${arm64}`,
  ];
}

export function nodeImageName(release: Release): string {
  const digest = createHash('sha256').update(JSON.stringify([contextFiles(), defaultArgs(release)]));
  return `localhost/gunwale-node:${release}-${digest.digest('hex').slice(0, 12)}`;
}

/** An engine ends a failed build with the text of its step. The cause is what that step printed. */
function causeOf({ lines, message }: EngineError): string {
  const printed = lines.findLast((line) =>
    /(?:^|\s)(?:curl: \(\d+\)|sha512sum: WARNING|E: |Nodes run on \w+ and \w+, not on \w)/.test(line),
  );
  return (printed ?? message).replace(/\.$/, '');
}

export async function buildNodeImage(
  engine: Engine,
  release: Release,
  tag: string,
  options: BuildOptions,
): Promise<void> {
  const { onLine, signal, buildArgs = [] } = options;
  const proxies = PROXY_VARIABLES.filter((name) => process.env[name]);
  const args = [...defaultArgs(release), ...proxies, ...buildArgs].map((arg) => `--build-arg=${arg}`);
  await withTemporaryFolder(async (folder) => {
    for (const [name, text] of contextFiles()) writeFileSync(join(folder, name), text, { mode: 0o644 });
    const build = ['build', '--force-rm', `--tag=${tag}`, `--file=${join(folder, 'Containerfile')}`, ...args, folder];
    await engine.runWithProgress(build, onLine, signal).catch((error: unknown) => {
      if (!(error instanceof EngineError)) throw error;
      throw new UsageError(
        `The node image could not be built: ${causeOf(error)}. Check the network and HTTPS_PROXY, or name a prebuilt image with --node-image.`,
      );
    });
  });
}

/** Builds or pulls each image once, however many nodes wait for it. */
export class NodeImages {
  readonly #chosen: string | undefined;
  readonly #options: BuildOptions;
  readonly #pending = new Map<string, Promise<void>>();

  /** `chosen`: a prebuilt image for every release. */
  constructor(chosen: string | undefined, options: BuildOptions) {
    this.#chosen = chosen;
    this.#options = options;
  }

  /** `onWait` is told if the image is not there yet. Throws UsageError. */
  async ensure(engine: Engine, release: Release, onWait: (what: string) => void): Promise<string> {
    const name = this.#chosen ?? nodeImageName(release);
    const isPresent = (): Promise<boolean> =>
      engine.run(['image', 'inspect', '--format={{.Id}}', '--', name]).then(
        () => true,
        () => false,
      );
    if (!this.#pending.has(name) && (await isPresent())) return name;
    onWait(this.#chosen === undefined ? 'building the node image, which takes a few minutes' : `pulling ${name}`);
    const pending =
      this.#pending.get(name) ?? this.#fetch(engine, release, name).finally(() => this.#pending.delete(name));
    this.#pending.set(name, pending);
    await pending;
    return name;
  }

  async #fetch(engine: Engine, release: Release, name: string): Promise<void> {
    const { onLine, signal } = this.#options;
    if (this.#chosen === undefined) {
      onLine(`Building the node image ${name}. This happens once.`);
      return buildNodeImage(engine, release, name, this.#options);
    }
    await engine.runWithProgress(['pull', '--', name], onLine, signal).catch(({ message }: Error) => {
      throw new UsageError(
        `The node image ${name} could not be pulled: ${message}. Check its name and the network, or omit --node-image to build one.`,
      );
    });
  }
}
