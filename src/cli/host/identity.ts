/** What a host remembers in its folder: the id that names its volumes, where those are, and its nodes' settings. */
import { randomBytes } from 'node:crypto';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { readGiven, writePrivately } from '../../local/files/files.ts';
import type { NodeSettings } from '../../local/flags/node-settings.ts';
import { ENGINES, type EngineName, HOST_FILE, type VolumeChoice } from '../../local/flags/nodes.ts';
import { UsageError } from '../../local/usage.ts';
import { type Engine, findNodeEngine } from './engine.ts';
import { clusterOf, listVolumes, type VolumeRecord, volumeName } from './volumes.ts';

const strings = v.optional(v.array(v.string()));

const ownerSchema = v.object({
  id: v.pipe(v.string(), v.regex(/^[0-9a-f]{12}$/)),
  folder: v.string(),
  engine: v.optional(v.picklist(ENGINES)),
  /** 0.4.0 did not note them. */
  volumes: strings,
});

const schema = v.object({
  ...ownerSchema.entries,
  inode: v.string(),
  /** The folder that this one was copied from. Its volumes can still be adopted. */
  original: v.optional(ownerSchema),
  settings: v.optional(
    v.object({
      'node-image': v.optional(v.string()),
      'node-mount': strings,
      'node-registry': strings,
      'node-ca': strings,
    }),
  ),
});

type Owner = v.InferOutput<typeof ownerSchema>;
type Stored = v.InferOutput<typeof schema>;

function read(folder: string): Stored | undefined {
  const path = join(folder, HOST_FILE);
  if (!existsSync(path)) return undefined;
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), readGiven('state file', path));
  if (result.success) return result.output;
  throw new UsageError(`${path} is damaged. Restore it, or remove it to start with empty volumes.`);
}

const newId = (): string => randomBytes(6).toString('hex');
const isStillThere = ({ folder, id }: Owner): boolean => read(folder)?.id === id;

/** Two folders never share an id, or each host would remove the volumes of the other's later clusters. */
export class HostIdentity implements VolumeRecord {
  readonly #folder: string;
  readonly #inode: string;
  readonly #warn: (line: string) => void;
  #choice: VolumeChoice | undefined;
  /** While it names another folder, the user has yet to say whether this one was moved or copied. */
  #stored: Stored;
  /** The volumes are those that the engine has, and not those that the nodes of 0.4.0 had. */
  #isUnchecked = false;

  /** Throws UsageError. */
  constructor(given: string, warn: (line: string) => void, choice?: VolumeChoice) {
    const folder = realpathSync(given);
    const inode = String(statSync(folder, { bigint: true }).ino);
    const stored = read(folder) ?? { id: newId(), folder, inode, volumes: [] };
    [this.#folder, this.#inode, this.#stored, this.#warn, this.#choice] = [folder, inode, stored, warn, choice];
    if (choice === 'adopt') this.#adopt(stored.folder === folder ? stored.original : stored);
    else if (stored.folder === folder || (stored.inode === inode && !isStillThere(stored)))
      this.#store({ folder, inode });
    else if (stored.engine === undefined || choice === 'empty') this.#startEmpty();
    else if (isStillThere(stored)) {
      warn(
        `Warning: ${folder} is a copy of ${stored.folder}, so its nodes start with empty volumes. If it replaces that folder, remove the original and start with --node-volumes=adopt, which takes ${stored.volumes?.join(', ') || 'its volumes'}.`,
      );
      this.#startEmpty();
    }
  }

  get hasEngine(): boolean {
    return this.#stored.engine !== undefined;
  }

  get id(): string {
    return this.#stored.id;
  }

  get volumes(): readonly string[] {
    return this.#stored.volumes ?? [];
  }

  setVolumes(names: readonly string[]): void {
    this.#store({ volumes: [...new Set(names)] });
  }

  /** It only warns, because a cluster without volumes may also be one whose nodes have yet to run. */
  checkClusters(uids: ReadonlySet<string>): void {
    if (!this.#isUnchecked) return;
    this.#isUnchecked = false;
    const present = new Set(this.volumes.map((name) => clusterOf(this.id, name)));
    for (const uid of [...uids].filter((one) => !present.has(one)))
      this.#warn(
        `Warning: ${this.#stored.engine} does not have the volume ${volumeName(this.id, uid, 1)}, so that cluster's nodes start empty. If they have run before, and another context or user has their data, start again with that one.`,
      );
  }

  /** Returns the settings of earlier starts, with those that are given in their place. */
  rememberSettings(given: NodeSettings): NodeSettings {
    const entries = Object.entries({ ...this.#stored.settings, ...given }).filter(([, value]) => value?.length);
    const settings: NodeSettings = Object.fromEntries(entries);
    this.#store({ settings });
    return settings;
  }

  /** Without a choice it stays with the engine that has its volumes. Throws UsageError. */
  async engine(chosen: Engine | EngineName | undefined): Promise<Engine> {
    const engine = typeof chosen === 'object' ? chosen : await findNodeEngine(chosen ?? this.#stored.engine);
    if (this.#stored.folder !== this.#folder) await this.#resolveMove(engine);
    const isOther = this.hasEngine && engine.name !== this.#stored.engine;
    if (isOther && this.volumes.length > 0 && this.#choice !== 'empty')
      throw new UsageError(
        `The nodes' data is in the ${this.#stored.engine} volumes ${this.volumes.join(', ')}. Omit --node-engine to use them, or add --node-volumes=empty to start ${engine.name}'s nodes without them.`,
      );
    if (isOther && this.#stored.volumes?.length !== 0)
      this.#warn(
        `Warning: the nodes' volumes stay in ${this.#stored.engine}, and those in ${engine.name} do not have their data.`,
      );
    this.#isUnchecked =
      this.#stored.volumes === undefined && engine.name === this.#stored.engine && this.#choice !== 'empty';
    if (this.#stored.volumes === undefined || this.#choice === 'empty')
      this.setVolumes(await listVolumes(engine, this.id));
    this.#choice = undefined;
    this.#store({ engine: engine.name });
    return engine;
  }

  /** The earlier folder is gone, or out of sight on another machine or disk. Only the user knows which. */
  async #resolveMove(engine: Engine): Promise<void> {
    const names = new Set([...this.volumes, ...(await listVolumes(engine, this.id))]);
    if (names.size > 0)
      throw new UsageError(
        `${this.#folder} was at ${this.#stored.folder}, whose nodes have their data in the volumes ${[...names].join(', ')}. If you have moved it, repeat the command with --node-volumes=adopt. If it is a copy, --node-volumes=empty gives it empty ones.`,
      );
    if (this.#stored.volumes === undefined)
      this.#warn(
        `Warning: ${this.#folder} was at ${this.#stored.folder}, and ${engine.name} has none of that folder's volumes, so its nodes start empty. If another context or user has them, start with that one and --node-volumes=adopt.`,
      );
    this.#startEmpty();
  }

  #adopt(owner: Owner | undefined): void {
    if (owner === undefined) {
      this.#warn('Warning: --node-volumes=adopt has no effect, because this folder was neither moved nor copied.');
      return;
    }
    if (isStillThere(owner))
      throw new UsageError(
        `${owner.folder} still uses the volumes that --node-volumes=adopt would take. Remove that folder first, or its ${HOST_FILE}.`,
      );
    if (owner.id !== this.id && this.volumes.length > 0)
      this.#warn(`Warning: the volumes ${this.volumes.join(', ')} are no longer used. Remove them with the engine.`);
    const { id, engine, volumes } = owner;
    this.#store({ id, engine, volumes, folder: this.#folder, inode: this.#inode, original: undefined });
  }

  #startEmpty(): void {
    const original = this.hasEngine ? v.parse(ownerSchema, this.#stored) : undefined;
    this.#store({ id: newId(), volumes: [], folder: this.#folder, inode: this.#inode, original });
  }

  #store(change: Partial<Stored>): void {
    const [path, before] = [join(this.#folder, HOST_FILE), JSON.stringify(this.#stored)];
    this.#stored = { ...this.#stored, ...change };
    if (JSON.stringify(this.#stored) !== before || !existsSync(path))
      writePrivately(path, `${JSON.stringify(this.#stored, null, 2)}\n`, { flush: true });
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
