/** Packs container images without a registry or a builder. */
import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { run } from './run.ts';

/** The files of one layer, while it is being filled. */
class LayerFiles {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  /** The place of `path` on the machine. Its folder exists and nothing is there. */
  place(path: string): string {
    const file = join(this.root, path);
    mkdirSync(dirname(file), { recursive: true });
    rmSync(file, { force: true });
    return file;
  }

  write(path: string, text: string, mode = 0o644): void {
    writeFileSync(this.place(path), text, { mode });
  }

  copy(path: string, source: string): void {
    cpSync(realpathSync(source), this.place(path), { recursive: true, verbatimSymlinks: true });
  }

  link(path: string, target: string): void {
    symlinkSync(target, this.place(path));
  }

  /** Copies a program with its shared libraries, which `libraryPath` helps to find. */
  async program(path: string, source: string, libraryPath = ''): Promise<void> {
    this.copy(path, source);
    await this.libraries(source, libraryPath);
  }

  async libraries(source: string, libraryPath: string): Promise<void> {
    // ldd fails for a static program.
    const needed = await run(['ldd', source], { env: { LD_LIBRARY_PATH: libraryPath } }).catch(() => '');
    if (needed.includes('not found')) throw new Error(`${source} lacks libraries:\n${needed}`);
    for (const [, name, file] of needed.matchAll(/(\S+) => (\S+)/g)) this.copy(`/lib/${name}`, file!);
    const loader = /^\s(\/\S+)/m.exec(needed)?.[1];
    if (loader !== undefined) this.copy(loader, loader);
  }
}

export type Layer = (files: LayerFiles) => Promise<void> | void;

export interface Image {
  names: string[];
  /** Images of one archive that list the same function share that layer. */
  layers: Layer[];
  entrypoint?: string[];
  command?: string[];
}

/** Writes an archive for `ctr images import`. */
export async function packImages(archive: string, images: readonly Image[]): Promise<void> {
  const scratch = mkdtempSync(join(tmpdir(), 'gunwale-images-'));
  try {
    const content = join(scratch, 'content');
    mkdirSync(content);
    const packed = new Map<Layer, { file: string; digest: string }>();
    for (const layer of new Set(images.flatMap(({ layers }) => layers))) {
      const [root, file] = [join(scratch, `${packed.size}`), `layer-${packed.size}.tar`];
      mkdirSync(root, { mode: 0o755 });
      await layer(new LayerFiles(root));
      await run(['tar', '-C', root, '-cf', join(content, file), '.']);
      const hash = createHash('sha256').update(readFileSync(join(content, file)));
      packed.set(layer, { file, digest: `sha256:${hash.digest('hex')}` });
    }
    const manifest = images.map(({ names, layers, entrypoint, command }, index) => {
      const own = layers.map((layer) => packed.get(layer)!);
      const config = {
        architecture: 'amd64',
        os: 'linux',
        rootfs: { type: 'layers', diff_ids: own.map(({ digest }) => digest) },
        config: { Entrypoint: entrypoint, Cmd: command, Env: ['PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'] },
      };
      writeFileSync(join(content, `config-${index}.json`), JSON.stringify(config));
      return { Config: `config-${index}.json`, RepoTags: names, Layers: own.map(({ file }) => file) };
    });
    writeFileSync(join(content, 'manifest.json'), JSON.stringify(manifest));
    await run(['tar', '-C', content, '-cf', archive, '.']);
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
