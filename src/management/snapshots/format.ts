/**
 * The snapshot file, version 1: UTF-8 JSON Lines. Runs in Node.js and in the Worker. Every later release must read this
 * version; the samples are in `test/unit/management/snapshots/testdata`.
 *
 * - Header: `format`, `version`, `cluster`, `createdAt`, `revision`, and `settings` with `serviceClusterIPRange` and
 *   `kubernetesVersion`. Without the latter it is 1.36. Any other release makes the file version 2, which older code refuses.
 *   An offline cluster's file is version 3, because older code would call the addresses in its objects. Only there does
 *   `settings` have `offline`, `skipSimulatedWebhooks` and `simulatedNodes`. A copy's file lists its `protections` there.
 *   `clusterUid`, if present, is the first uid of the Cluster object, which tells clusters of the same name apart.
 * - One line per object. It starts with `{"resource":` and the plural name, and its `object` has no resourceVersion. A
 *   custom resource also has `definition`: its CRD's `generation`, and the `selectableFields` when it was last written.
 * - Trailer: `objects` (the count) and `checksum`. `omitted` lists the resources of shards that were lost or
 *   unreachable. A download that fails ends with `error` instead.
 *
 * The checksum starts as the empty string. For each line before the trailer it becomes `hex(SHA-256(checksum + line))`.
 * Line ends, trailing whitespace, blank lines and a byte order mark do not count. `envelope.ts` describes encrypted files.
 */

import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import * as v from 'valibot';
import { PROTECTIONS, type Protection, passedProtections, unionOf } from '../../apiserver/config/protections.ts';
import { DEFAULT_RELEASE, RELEASES } from '../../machinery/api/releases.ts';

export const FORMAT = { format: 'gunwale-snapshot', version: 1 } as const;
const OTHER_RELEASE_VERSION = 2;
const OFFLINE_VERSION = 3;

export function formatFor(settings: Partial<SnapshotHeader['settings']>): { format: string; version: number } {
  const { kubernetesVersion = DEFAULT_RELEASE, offline } = settings;
  if (offline) return { ...FORMAT, version: OFFLINE_VERSION };
  return kubernetesVersion === DEFAULT_RELEASE ? FORMAT : { ...FORMAT, version: OTHER_RELEASE_VERSION };
}

/** The largest object is 3 MiB. */
export const MAX_LINE_BYTES: number = (3 << 20) + (64 << 10);

/** Of a snapshot from one replica: JSON that says how recent each shard's data is. */
export const ORIGINS_HEADER = 'gunwale-snapshot-origins';

/** Leaves room for later writes below 2^53. */
const MAX_REVISION = 2 ** 50;
const NEWLINE = Buffer.from('\n');
const BYTE_ORDER_MARK = Buffer.from('\uFEFF');
const OBJECT_START = Buffer.from('{"resource":');
const WHITESPACE = Buffer.from(' \t\r');

/** The input is not an intact snapshot that this version can restore. */
export class SnapshotError extends Error {}

const headerSchema = v.object({
  // A configuration can give `default` any name.
  cluster: v.pipe(
    v.string(),
    v.transform((name) => name.slice(0, 253).replace(/\p{Cc}/gu, ' ')),
  ),
  clusterUid: v.optional(v.pipe(v.string(), v.maxLength(253))),
  createdAt: v.pipe(v.string(), v.isoTimestamp()),
  // A cluster that was restored at the highest revision goes beyond it, and its files must still open.
  revision: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(2 * MAX_REVISION), v.toMaxValue(MAX_REVISION)),
  settings: v.object({
    serviceClusterIPRange: v.pipe(v.string(), v.regex(/^[\da-f.:/,]{1,100}$/i)),
    kubernetesVersion: v.optional(v.picklist(RELEASES), DEFAULT_RELEASE),
    offline: v.optional(v.literal(true)),
    skipSimulatedWebhooks: v.optional(v.boolean()),
    simulatedNodes: v.optional(v.pipe(v.number(), v.integer(), v.minValue(0))),
    protections: v.optional(v.pipe(v.array(v.picklist(PROTECTIONS)), v.maxLength(PROTECTIONS.length))),
  }),
});

export type SnapshotHeader = v.InferOutput<typeof headerSchema>;

/** What a cluster needs to hold the snapshot's objects. Files of release 0.2.0 say only that their cluster was offline. */
export const snapshotProtections = ({ settings }: SnapshotHeader): Protection[] =>
  unionOf(settings.protections, passedProtections(settings));

/** How far a snapshot has been read. Plain data, so that another request can continue. */
export interface ReadState {
  header?: SnapshotHeader;
  objects: number;
  checksum: string;
  complete: boolean;
  /** Events or leases that the file lacks, wholly or in part. */
  omitted?: string[];
}

export const initialReadState = (): ReadState => ({ objects: 0, checksum: '', complete: false });

/** Chained by line, because the state of one running hash could not be kept between the parts of an upload. */
export const nextChecksum = (previous: string, line: Uint8Array): string =>
  createHash('sha256').update(previous).update(line).digest('hex');

export const jsonLine = (value: object): Buffer => Buffer.from(JSON.stringify(value));

export const joinLines = (lines: readonly Uint8Array[]): Buffer =>
  Buffer.concat(lines.flatMap((line) => [line, NEWLINE]));

const startsWith = (line: Buffer, start: Buffer): boolean => start.equals(line.subarray(0, start.length));

/** Empty if the line is not a JSON object. */
export function fieldsOf(line: Buffer): Record<string, unknown> {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), v.looseObject({})), line.toString());
  return parsed.success ? parsed.output : {};
}

export function requireFormat({ format, version, settings }: Record<string, unknown>): void {
  if (format !== FORMAT.format || typeof version !== 'number')
    throw new SnapshotError(
      'this is not a Gunwale snapshot, or it was compressed, reformatted or converted from UTF-8',
    );
  const expected = formatFor(settings ?? {}).version;
  if (version !== expected)
    throw new SnapshotError(
      `the snapshot has format version ${version}, and this Gunwale reads version ${expected}: upgrade it`,
    );
}

function parseHeader(line: Buffer): SnapshotHeader {
  const fields = fieldsOf(line);
  requireFormat(fields);
  const parsed = v.safeParse(headerSchema, fields);
  if (parsed.success) return parsed.output;
  const [{ input }] = parsed.issues;
  if (v.getDotPath(parsed.issues[0]) === 'settings.kubernetesVersion' && /^\d{1,3}\.\d{1,3}$/.test(String(input)))
    throw new SnapshotError(`the snapshot is of Kubernetes ${input}, which this Gunwale lacks: upgrade it`);
  throw new SnapshotError(`the snapshot is damaged: its header has no valid ${v.getDotPath(parsed.issues[0])}`);
}

function checkTrailer(state: ReadState, line: Buffer): void {
  const { objects, checksum, error, omitted } = fieldsOf(line);
  if (typeof error === 'string')
    throw new SnapshotError(`the snapshot is incomplete: ${error.replace(/\p{Cc}/gu, ' ')}`);
  if (checksum === undefined)
    throw new SnapshotError(`the snapshot is damaged, edited or truncated after ${state.objects} objects`);
  if (objects !== state.objects || checksum !== state.checksum)
    throw new SnapshotError('the snapshot is damaged or edited: its checksum does not match');
  if (Array.isArray(omitted)) state.omitted = ['events', 'leases'].filter((resource) => omitted.includes(resource));
}

/** Advances `state` by one line. Returns whether the line holds an object. */
export function readLine(state: ReadState, line: Buffer): boolean {
  if (state.complete) throw new SnapshotError('the snapshot is damaged: data follows its checksum');
  const isObject = state.header !== undefined && startsWith(line, OBJECT_START);
  if (isObject) state.objects++;
  else if (state.header === undefined) state.header = parseHeader(line);
  else {
    checkTrailer(state, line);
    state.complete = true;
  }
  state.checksum = nextChecksum(state.checksum, line);
  return isObject;
}

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The lines of a whole snapshot. The trailer is yielded only if everything was intact. */
export async function* verifiedLines(chunks: Chunks, state: ReadState): AsyncGenerator<Buffer, void> {
  let trailer: Buffer | undefined;
  for await (const line of linesOf(chunks)) {
    readLine(state, line);
    if (state.complete) trailer = line;
    else yield line;
  }
  if (state.header === undefined) throw new SnapshotError('the snapshot is empty');
  if (trailer === undefined) throw new SnapshotError(`the snapshot is truncated after ${state.objects} objects`);
  yield trailer;
}

/** Ignores what Git or an editor may add: a byte order mark, carriage returns, trailing spaces and blank lines. */
export async function* linesOf(chunks: Chunks): AsyncGenerator<Buffer, void> {
  const pending: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    for (let start = 0; start < bytes.length;) {
      const end = bytes.indexOf(NEWLINE, start);
      pending.push(bytes.subarray(start, end < 0 ? undefined : end));
      size += pending.at(-1)!.length;
      if (size >= MAX_LINE_BYTES) throw new SnapshotError('this is not an intact Gunwale snapshot: a line is too long');
      if (end < 0) break;
      yield* trimmed(Buffer.concat(pending.splice(0)));
      [start, size] = [end + 1, 0];
    }
  }
  yield* trimmed(Buffer.concat(pending));
}

function trimmed(line: Buffer): Buffer[] {
  const start = startsWith(line, BYTE_ORDER_MARK) ? BYTE_ORDER_MARK.length : 0;
  const end = line.findLastIndex((byte) => !WHITESPACE.includes(byte)) + 1;
  return start < end ? [line.subarray(start, end)] : [];
}

/** Joins lines into chunks. Only a chunk of one line exceeds `maxBytes`. */
export async function* chunksOf(lines: Chunks, maxBytes: number): AsyncGenerator<Buffer, void> {
  const pending: Uint8Array[] = [];
  let size = 0;
  for await (const line of lines) {
    if (size > 0 && size + line.length >= maxBytes) {
      yield joinLines(pending.splice(0));
      size = 0;
    }
    pending.push(line);
    size += line.length + 1;
  }
  if (size > 0) yield joinLines(pending);
}
