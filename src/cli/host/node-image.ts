/** The image of a node: built from `image/Containerfile` on first use, and tagged by all that went into it. */
import { createHash } from 'node:crypto';
import { createTar } from 'nanotar';
import { readProjectFile } from '../../local/project.ts';
import { UsageError } from '../../local/usage.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { type Engine, EngineError } from './engine.ts';
import { buildProxy, loopbackProxies, proxyVariables } from './proxy.ts';

const FOLDER = 'src/cli/host/image';
const FILES = [
  'Containerfile',
  'containerd.toml',
  'download.sh',
  'entrypoint.sh',
  'keep-files.sh',
  'kubelet.conf',
  'pause-image.sh',
  'protect-host.sh',
];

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
  /** Further CA certificates for the downloads, as PEM. Throws UsageError. */
  authorities?(): string;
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
    /(?:^|\s)(?:curl: \(\d+\)|E: |Nodes run on \w+ and \w+, not on \w)/.test(line),
  );
  return (printed ?? message).replace(/\.$/, '');
}

function remedyFor(cause: string): string {
  const [proxy] = loopbackProxies();
  if (/x509:|SSL certificate|curl: \(60\)/.test(cause))
    return "If the network replaces certificates, pass its CA with --node-ca, and add it to the engine's own";
  if (proxy === undefined) return 'Check the network and HTTPS_PROXY';
  return `${proxy.variable} is on loopback (${proxy.url.host}), which the engine and its builds may not reach. Give the proxy an address that they can reach`;
}

export async function buildNodeImage(
  engine: Engine,
  release: Release,
  tag: string,
  options: BuildOptions,
): Promise<void> {
  const { onLine, signal, buildArgs = [] } = options;
  const args = [...defaultArgs(release), ...proxyVariables(), ...buildArgs].map((arg) => `--build-arg=${arg}`);
  const { flags, env } = buildProxy(await engine.info());
  const files = [...contextFiles(), ['authorities.crt', options.authorities?.() ?? ''] as const];
  // On standard input, because an engine from a snap cannot read temporary folders. Docker knows only this name there.
  const input = createTar(
    files.map(([name, data]) => ({ name: name === 'Containerfile' ? 'Dockerfile' : name, data })),
    { attrs: { mode: '644', uid: 0, gid: 0 } },
  );
  const build = ['build', '--force-rm', `--tag=${tag}`, ...flags, ...args, '-'];
  await engine.runWithProgress(build, { onLine, signal, input, env }).catch((error: unknown) => {
    if (!(error instanceof EngineError)) throw error;
    const cause = causeOf(error);
    throw new UsageError(
      `The node image could not be built: ${cause}. ${remedyFor(cause)}, or name a prebuilt image with --node-image.`,
    );
  });
}

const MISSING = 'is missing';

/** Why the engine cannot run the image yet, or undefined. */
async function lackOf(engine: Engine, name: string): Promise<string | undefined> {
  const [found, { architecture }] = await Promise.all([
    engine.run(['image', 'inspect', '--format={{.Architecture}}', '--', name]).catch(() => undefined),
    engine.info(),
  ]);
  if (found === undefined) return MISSING;
  const [built = architecture] = found;
  return architecture === undefined || built === architecture
    ? undefined
    : `is for ${built}, and ${engine.name} runs on ${architecture}`;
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
    const lack = this.#pending.has(name) ? MISSING : await lackOf(engine, name);
    if (lack === undefined) return name;
    onWait(this.#chosen === undefined ? 'building the node image, which takes a few minutes' : `pulling ${name}`);
    const pending =
      this.#pending.get(name) ?? this.#fetch(engine, release, name, lack).finally(() => this.#pending.delete(name));
    this.#pending.set(name, pending);
    await pending;
    return name;
  }

  async #fetch(engine: Engine, release: Release, name: string, lack: string): Promise<void> {
    const { onLine, signal } = this.#options;
    if (this.#chosen === undefined) {
      onLine(`Building the node image ${name}. This happens once.`);
      return buildNodeImage(engine, release, name, this.#options);
    }
    await engine.runWithProgress(['pull', '--', name], { onLine, signal }).catch(({ message }: Error) => {
      throw new UsageError(
        `The node image ${name} ${lack}, and could not be pulled: ${message}. Check its name and the network, or pass --node-image= to build one.`,
      );
    });
    const after = await lackOf(engine, name);
    if (after !== undefined) throw new UsageError(`The node image ${name} ${after}. Pass --node-image= to build one.`);
  }
}
