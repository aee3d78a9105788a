/**
 * The backup file, version 1: UTF-8 text. Every later release must read this version.
 *
 * - First line: `format`, `version` and `keyId`, the root key's fingerprint.
 * - One section per cluster: a line with `ref` and `sealed` (a JWE of its settings and keys), lines of the server's records
 *   (`key`, `value`, `fields`), bootstrap tokens as object lines, and a whole snapshot.
 * - The manifest (`manifestSchema`), with each section's offsets and SHA-256.
 * - Last line: `manifestAt`, the manifest's offset.
 *
 * Each section and the manifest have the envelope of an encrypted snapshot, with the key `root-key`.
 */
import type { Buffer } from 'node:buffer';
import { createHash, randomUUID } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import * as v from 'valibot';
import { fingerprintOf } from '../../apiserver/tenants/root-key.ts';
import { UsageError } from '../../local/usage.ts';
import type { SectionHead } from '../../management/backup/protocol.ts';
import { decrypted, encrypted } from '../../management/snapshots/envelope.ts';
import { type Chunks, fieldsOf, joinLines, jsonLine, SnapshotError } from '../../management/snapshots/format.ts';
import { fileVersion } from '../shared/keep-file.ts';
import type { RootKeys } from './keys.ts';

const FORMAT = { format: 'gunwale-backup', version: 1 } as const;
/** More than the first and the last line take. */
const EDGE_BYTES = 256;

const offset = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const manifestSchema = v.object({
  id: v.string(),
  createdAt: v.string(),
  clusters: v.array(v.object({ name: v.string(), start: offset, end: offset, sha256: v.string() })),
  /** Clusters that could not be read, or whose section cannot be restored. */
  missing: v.array(v.object({ name: v.string(), reason: v.string() })),
  /** Of a local deployment: `cluster.json`, and the files of `pki` as base64. */
  folder: v.optional(v.object({ record: v.looseObject({}), pki: v.record(v.string(), v.string()) })),
});

export type Manifest = v.InferOutput<typeof manifestSchema>;

export interface SectionSummary {
  head: SectionHead;
  revision: number;
}

/** Produces the bytes of a file. Call `header`, `section` for each cluster, then `end`. */
export class BackupEncoder {
  readonly manifest: Manifest;
  readonly rootKey: string;
  /** Of the sections that are whole, by name. */
  readonly sections: Map<string, SectionSummary> = new Map();
  #size = 0;

  constructor(rootKey: string, folder: Manifest['folder']) {
    this.rootKey = rootKey;
    this.manifest = { id: randomUUID(), createdAt: new Date().toISOString(), clusters: [], missing: [], folder };
  }

  async *header(): AsyncGenerator<Uint8Array, void> {
    yield* this.#counted([joinLines([jsonLine({ ...FORMAT, keyId: await fingerprintOf(this.rootKey) })])]);
  }

  /** If `plain` fails, the manifest does not list the bytes that were produced. */
  async *section(name: string, plain: Chunks): AsyncGenerator<Uint8Array, void> {
    const start = this.#size;
    const sha256 = yield* this.#counted(encrypted(plain, 'root-key', this.rootKey));
    this.manifest.clusters.push({ name, start, end: this.#size, sha256 });
  }

  async *end(): AsyncGenerator<Uint8Array, void> {
    const manifestAt = this.#size;
    yield* encrypted([jsonLine(this.manifest)], 'root-key', this.rootKey);
    yield joinLines([jsonLine({ manifestAt })]);
  }

  async *#counted(chunks: Chunks): AsyncGenerator<Uint8Array, string> {
    const hash = createHash('sha256');
    for await (const chunk of chunks) {
      hash.update(chunk);
      this.#size += chunk.length;
      yield chunk;
    }
    return hash.digest('hex');
  }
}

const range = (path: string, start: number, end: number): Chunks =>
  start < end ? createReadStream(path, { start, end: end - 1 }) : [];

const read = (chunks: Chunks): Promise<Buffer> => buffer(chunks as AsyncIterable<Uint8Array>);

async function headerOf(path: string): Promise<Record<string, unknown>> {
  if (!statSync(path).isFile()) throw new UsageError(`${path} is not a regular file.`);
  const start = await read(range(path, 0, EDGE_BYTES));
  return fieldsOf(start.subarray(0, start.indexOf('\n')));
}

export const isBackup = async (path: string): Promise<boolean> => (await headerOf(path)).format === FORMAT.format;

export class BackupFile {
  readonly path: string;
  readonly rootKey: string;
  readonly manifest: Manifest;
  readonly #version: string | undefined;

  private constructor(path: string, rootKey: string, manifest: Manifest) {
    this.#version = fileVersion(path);
    this.path = path;
    this.rootKey = rootKey;
    this.manifest = manifest;
  }

  /** Reads only the manifest. Throws UsageError. */
  static async open(path: string, keys: RootKeys): Promise<BackupFile> {
    const { format, version, keyId } = await headerOf(path);
    if (format !== FORMAT.format)
      throw new UsageError(`${path} is not a Gunwale backup. For a snapshot, use "gunwale snapshot".`);
    if (version !== FORMAT.version)
      throw new UsageError(`${path} has another format version than ${FORMAT.version}: upgrade Gunwale.`);
    const rootKey = keys.get(String(keyId));
    if (rootKey === undefined)
      throw new UsageError(
        `${path} was saved under ${keys.size > 0 ? 'another' : 'a'} root key: pass --key-file with the key of that time.`,
      );
    const manifest = await readManifest(path, rootKey).catch((error: unknown) => {
      if (!(error instanceof SnapshotError || error instanceof v.ValiError)) throw error;
      throw new UsageError(`${path} is damaged or truncated: its manifest cannot be read.`);
    });
    return new BackupFile(path, rootKey, manifest);
  }

  /** The plain section. Throws SnapshotError, at the latest at its end, if it is damaged. */
  async *section(name: string): AsyncGenerator<Uint8Array, void> {
    if (fileVersion(this.path) !== this.#version)
      throw new UsageError(
        `${this.path} was replaced while it was being read. Repeat the command with the file that "gunwale backup save" has kept, or else with the new one.`,
      );
    const { start, end, sha256 } = this.manifest.clusters.find((cluster) => cluster.name === name)!;
    const hash = createHash('sha256');
    const stored = range(this.path, start, end);
    async function* hashed(): AsyncGenerator<Uint8Array, void> {
      for await (const chunk of stored) {
        hash.update(chunk);
        yield chunk;
      }
    }
    yield* decrypted(hashed(), () => this.rootKey);
    if (hash.digest('hex') !== sha256) throw new SnapshotError('its checksum does not match');
  }
}

async function readManifest(path: string, rootKey: string): Promise<Manifest> {
  const { size } = statSync(path);
  const tail = await read(range(path, Math.max(0, size - EDGE_BYTES), size));
  const last = tail.subarray(tail.lastIndexOf('\n', -2) + 1);
  const { manifestAt } = v.parse(v.object({ manifestAt: offset }), fieldsOf(last));
  let isEncrypted = false;
  const keyFor = (): string => {
    isEncrypted = true;
    return rootKey;
  };
  const plain = await read(decrypted(range(path, manifestAt, size - last.length), keyFor));
  if (!isEncrypted) throw new SnapshotError('the manifest is not authenticated');
  return v.parse(manifestSchema, fieldsOf(plain));
}
