/** Takes the archives of `gunwale image load`, which arrive through the node's proxy, and imports them as they come. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { PassThrough, pipeline, type Transform } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createGunzip } from 'node:zlib';
import { lastLine, runCommand } from './daemons.ts';
import { IMAGE_PORT } from './protocol.ts';

const CTR_IMAGES: readonly string[] = ['--namespace=k8s.io', 'images'];
/** An upload whose client is gone ends after this long. */
const IDLE_MS = 300_000;
const PODMAN_PREFIX = 'localhost/';

/** The name under which the kubelet looks for an image that a pod names without a registry. */
export const onDockerHub = (name: string): string => `docker.io/${name.includes('/') ? '' : 'library/'}${name}`;

/** The arguments of ctr. Without `--local`, containerd 2 prints a progress display instead of the images' names. */
export const importArguments = (archive: string, snapshotter: string): string[] => [
  ...CTR_IMAGES,
  ...['import', '--local', `--snapshotter=${snapshotter}`, archive],
];

/** Also resolves when the stream is closed. */
const drained = (stream: Transform): Promise<void> =>
  new Promise((resolve) => {
    const done = (): void => {
      stream.off('drain', done).off('close', done);
      resolve();
    };
    stream.on('drain', done).on('close', done);
  });

class Upload {
  offset = 0;
  readonly timer: NodeJS.Timeout;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #outcome: Promise<[output: string, errors: string, exit: unknown[]]>;
  readonly #input: Transform;
  #inputError: Error | undefined;

  constructor(snapshotter: string, isGzip: boolean, onIdle: () => void) {
    this.#child = spawn('ctr', importArguments('-', snapshotter));
    this.#outcome = Promise.all([text(this.#child.stdout), text(this.#child.stderr), once(this.#child, 'close')]);
    this.timer = setTimeout(onIdle, IDLE_MS);
    this.#input = isGzip ? createGunzip({ chunkSize: 1 << 20 }) : new PassThrough();
    pipeline(this.#input, this.#child.stdin, (error) => {
      // If containerd has stopped reading, its exit code tells why.
      if (error?.code?.startsWith('Z_')) this.#inputError = error;
    });
    this.#outcome.catch(() => undefined);
  }

  async append(part: IncomingMessage): Promise<void> {
    for await (const chunk of part as AsyncIterable<Buffer>) {
      this.timer.refresh();
      this.offset += chunk.length;
      if (!this.#input.destroyed && !this.#input.write(chunk)) await drained(this.#input);
    }
    if (this.#child.exitCode) await this.finish();
  }

  /** Resolves with the images' names. */
  async finish(): Promise<string[]> {
    this.#input.end();
    const [output, errors, [code]] = await this.#outcome;
    if (this.#inputError) throw new Error(`it is not valid gzip: ${this.#inputError.message}`);
    if (code !== 0) throw new Error(`containerd cannot import it: ${lastLine(errors)}`);
    const names = [...output.matchAll(/^unpacking (\S+)/gm)].map(([, name]) => name!);
    // Podman calls an image that was built as `app` `localhost/app`.
    for (const name of names.filter((one) => one.startsWith(PODMAN_PREFIX)))
      await runCommand('ctr', [...CTR_IMAGES, 'tag', '--force', name, onDockerHub(name.slice(PODMAN_PREFIX.length))]);
    return names;
  }

  close(): void {
    clearTimeout(this.timer);
    this.#child.kill();
  }
}

export async function receiveImages(snapshotter: string): Promise<void> {
  const uploads = new Map<string, Upload>();
  const close = (id: string): void => {
    uploads.get(id)?.close();
    uploads.delete(id);
  };
  async function receive(request: IncomingMessage): Promise<string[]> {
    const { pathname: id, searchParams } = new URL(request.url!, 'http://node');
    const offset = Number(searchParams.get('offset') ?? Number.NaN);
    if (request.method !== 'PUT' || !id.startsWith('/images/')) throw new Error('this port takes only images');
    if (offset === 0 && !uploads.has(id))
      uploads.set(id, new Upload(snapshotter, searchParams.has('gzip'), () => close(id)));
    try {
      const upload = uploads.get(id);
      if (upload?.offset !== offset) throw new Error('the upload was interrupted: load the image again');
      await upload.append(request);
      if (!searchParams.has('last')) return [];
      const names = await upload.finish();
      close(id);
      return names;
    } catch (error) {
      close(id);
      throw error;
    }
  }
  const server = createServer({ requestTimeout: 0 }, (request, response) => {
    const respond = (status: number, body: object): unknown =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    receive(request).then(
      (images) => respond(200, { images }),
      ({ message }: Error) => respond(400, { kind: 'Status', apiVersion: 'v1', status: 'Failure', code: 400, message }),
    );
  });
  // The agent dials the node's own address, which pods reach too. A pod must not replace another's image.
  server.on('connection', (socket) => socket.remoteAddress === socket.localAddress || socket.destroy());
  await once(server.listen(IMAGE_PORT), 'listening');
}
