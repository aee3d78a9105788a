/** What a host remembers in its folder: the id that names its volumes, and the engine that has them. */
import { randomBytes } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { readGiven, writePrivately } from '../../local/files.ts';
import { ENGINES, type EngineName, HOST_FILE } from '../../local/flags/nodes.ts';
import { UsageError } from '../../local/usage.ts';
import { type Engine, findEngine } from './engine.ts';

const schema = v.object({
  id: v.pipe(v.string(), v.regex(/^[0-9a-f]{12}$/)),
  folder: v.string(),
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
  #stored: Stored;

  /** A folder that has moved keeps its volumes, and a copy gets its own. */
  constructor(given: string) {
    const folder = realpathSync(given);
    const stored = read(folder);
    const isCopy = stored !== undefined && stored.folder !== folder && read(stored.folder)?.id === stored.id;
    this.#stored = {
      ...stored,
      id: stored === undefined || isCopy ? randomBytes(6).toString('hex') : stored.id,
      folder,
    };
    if (this.#stored.folder !== stored?.folder) this.#write();
  }

  get id(): string {
    return this.#stored.id;
  }

  /** Without a choice it stays with the engine that has its volumes. Throws UsageError. */
  async engine(chosen: Engine | EngineName | undefined): Promise<Engine> {
    const engine = typeof chosen === 'object' ? chosen : await findEngine(chosen ?? this.#stored.engine);
    if (engine.name !== this.#stored.engine) {
      this.#stored = { ...this.#stored, engine: engine.name };
      this.#write();
    }
    return engine;
  }

  #write(): void {
    writePrivately(join(this.#stored.folder, HOST_FILE), `${JSON.stringify(this.#stored, null, 2)}\n`, { flush: true });
  }
}
