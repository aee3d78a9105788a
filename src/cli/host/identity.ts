/** What a host remembers in its folder: the id that names its volumes, and the engine that has them. */
import { randomBytes } from 'node:crypto';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { readGiven, writePrivately } from '../../local/files/files.ts';
import { ENGINES, type EngineName, HOST_FILE } from '../../local/flags/nodes.ts';
import { UsageError } from '../../local/usage.ts';
import { type Engine, findEngine } from './engine.ts';

const schema = v.object({
  id: v.pipe(v.string(), v.regex(/^[0-9a-f]{12}$/)),
  folder: v.string(),
  inode: v.string(),
  engine: v.optional(v.picklist(ENGINES)),
});

type Stored = v.InferOutput<typeof schema>;

function read(folder: string): Stored | undefined {
  const path = join(folder, HOST_FILE);
  if (!existsSync(path)) return undefined;
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), readGiven('state file', path));
  if (result.success) return result.output;
  throw new UsageError(`${path} is damaged. Restore it, or remove it to start with empty volumes.`);
}

export class HostIdentity {
  readonly #warn: (line: string) => void;
  #stored: Stored;

  /** A folder that was renamed keeps its volumes. A copy gets its own, or each would remove those of the other. */
  constructor(given: string, warn: (line: string) => void) {
    this.#warn = warn;
    const folder = realpathSync(given);
    const inode = String(statSync(folder, { bigint: true }).ino);
    const stored = read(folder);
    const isRenamed = (earlier: Stored): boolean => earlier.inode === inode && read(earlier.folder)?.id !== earlier.id;
    const isSame = stored !== undefined && (stored.folder === folder || isRenamed(stored));
    if (stored?.engine !== undefined && !isSame)
      warn(`Warning: ${folder} is a copy of ${stored.folder}, so its nodes start with empty volumes.`);
    this.#stored = { ...stored, id: isSame ? stored.id : randomBytes(6).toString('hex'), folder, inode };
    if (stored?.folder !== folder || stored.inode !== inode) this.#write();
  }

  get hasEngine(): boolean {
    return this.#stored.engine !== undefined;
  }

  get id(): string {
    return this.#stored.id;
  }

  /** Without a choice it stays with the engine that has its volumes. Throws UsageError. */
  async engine(chosen: Engine | EngineName | undefined): Promise<Engine> {
    const engine = typeof chosen === 'object' ? chosen : await findEngine(chosen ?? this.#stored.engine);
    if (engine.name !== this.#stored.engine) {
      if (this.hasEngine)
        this.#warn(
          `Warning: the nodes' volumes stay in ${this.#stored.engine}, and those in ${engine.name} do not have their data.`,
        );
      this.#stored = { ...this.#stored, engine: engine.name };
      this.#write();
    }
    return engine;
  }

  #write(): void {
    writePrivately(join(this.#stored.folder, HOST_FILE), `${JSON.stringify(this.#stored, null, 2)}\n`, { flush: true });
  }
}

/**
 * A copy of a deployment has the original's uid, but not its later clusters, whose volumes the host would remove. Only
 * the address tells them apart. Throws UsageError if the folder has served another one.
 */
export function requireSameAddress(folder: string, server: string): void {
  const [path, { origin }] = [join(folder, 'address'), new URL(server)];
  if (!existsSync(path)) writePrivately(path, `${origin}\n`, { flush: true });
  const known = readGiven('state file', path).trim();
  if (known !== origin)
    throw new UsageError(
      `This host has the volumes of the deployment at ${known}. If ${origin} is a copy of it, pass another --state-dir. If the deployment has moved, remove ${path}.`,
    );
}
