/** Reads a snapshot from a file or a server. */
import { type Buffer, isUtf8 } from 'node:buffer';
import { createReadStream, readFileSync, statSync } from 'node:fs';
import { unreadableSecret } from '../../local/files/files.ts';
import { UsageError } from '../../local/usage.ts';
import { decrypted, type SecretSource } from '../../management/snapshots/envelope.ts';
import {
  type Chunks,
  chunksOf,
  initialReadState,
  type ReadState,
  type SnapshotHeader,
  verifiedLines,
} from '../../management/snapshots/format.ts';
import type { Client } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { findClusterObject, type Identity, identityOf } from './origin.ts';

const PART_BYTES = 1 << 20;
const PROGRESS_MS = 1_000;

export interface KeyFlags {
  keyFile?: string | undefined;
}

export interface SnapshotSource {
  label: string;
  /** The plain file. */
  open(): Promise<Chunks>;
  /** Absent: the header says whose it is. */
  identify?(): Promise<Identity>;
}

export interface SnapshotFile extends SnapshotSource {
  header: SnapshotHeader;
  objects: number;
}

export const failure = (action: string, error: unknown): UsageError =>
  error instanceof UsageError ? error : new UsageError(`Cannot ${action}: ${(error as Error).message}.`);

/** Prints at most one line per second. */
export function progressPrinter(): (line: string) => void {
  let printedAt = Date.now();
  return (line) => {
    if (Date.now() - printedAt < PROGRESS_MS) return;
    printedAt = Date.now();
    say(line);
  };
}

export function secretOf({ keyFile }: KeyFlags): string | undefined {
  const secret = (keyFile === undefined ? process.env.GUNWALE_SNAPSHOT_PASSPHRASE : readKeyFile(keyFile))?.trim();
  if (secret === '') throw new UsageError(`${keyFile ?? 'GUNWALE_SNAPSHOT_PASSPHRASE'} is empty.`);
  return secret;
}

/** Decoding random bytes as text would lose most of them. */
function readKeyFile(path: string): string {
  try {
    const bytes = readFileSync(path);
    return bytes.toString(isUtf8(bytes) ? 'utf8' : 'base64');
  } catch (error) {
    throw unreadableSecret('key file', path, error);
  }
}

/** What the checks of a restore have found in the objects. */
export interface Findings {
  /** The first object that no cluster would restore. */
  fault?: string;
  /** The first that needs the verb `escalate`. */
  beyondLimits?: string;
}

/** Goes on after a fault, so that a damaged file is reported as damaged. */
async function* checked(
  lines: AsyncIterable<Buffer>,
  state: ReadState,
  findings: Findings,
): AsyncGenerator<Buffer, void> {
  const { checkObject } = await import('../../management/snapshots/checks.ts');
  const beyondLimits = (message: string): void => {
    findings.beyondLimits ??= message;
  };
  let position = 0;
  for await (const line of lines) {
    if (state.objects > position && findings.fault === undefined)
      await checkObject(line, ++position, { beyondLimits }).catch(({ message }: Error) => {
        findings.fault = message;
      });
    yield line;
  }
}

/** `subject` names the snapshot. */
export function warnOfOmissions(subject: string, { omitted = [] }: ReadState): void {
  if (omitted.length > 0)
    process.stderr.write(`Warning: ${subject} lacks ${omitted.join(' and ')}, whose shard was lost or unreachable.\n`);
}

export function warnOfLimits({ beyondLimits }: Findings): void {
  if (beyondLimits !== undefined)
    process.stderr.write(`Warning: ${beyondLimits}: restoring it requires the verb "escalate".\n`);
}

/** Verified chunks of whole lines, with progress. With `findings`, it also checks each object. */
export async function* partsOf(
  source: SnapshotSource,
  state: ReadState,
  activity: string,
  findings?: Findings,
): AsyncGenerator<Uint8Array, void> {
  const progress = progressPrinter();
  let bytes = 0;
  try {
    const lines = verifiedLines(await source.open(), state);
    for await (const part of chunksOf(findings ? checked(lines, state, findings) : lines, PART_BYTES)) {
      bytes += part.length;
      progress(`${activity}: ${state.objects} objects, ${(bytes / 2 ** 20).toFixed(1)} MiB`);
      yield part;
    }
  } catch (error) {
    throw failure(`read ${source.label}`, error);
  }
}

/** Reads the whole file once, so that one that cannot be restored is refused before anything is sent. */
export async function openSnapshot(path: string, flags: KeyFlags): Promise<SnapshotFile> {
  const secret = secretOf(flags);
  const secretFor: SecretSource = (kind) => {
    if (secret !== undefined) return secret;
    const needed = kind === 'root-key' ? 'the root key of the deployment that saved it' : 'its passphrase';
    throw new UsageError(`${path} is encrypted: pass --key-file with ${needed}.`);
  };
  const open = async (): Promise<Chunks> => {
    if (!statSync(path).isFile()) throw new UsageError(`${path} is not a regular file.`);
    return decrypted(createReadStream(path), secretFor);
  };
  const source = { label: path, open };
  const state = initialReadState();
  const findings: Findings = {};
  for await (const _ of partsOf(source, state, 'Verifying', findings));
  if (findings.fault !== undefined) throw new UsageError(`${path} cannot be restored: ${findings.fault}.`);
  warnOfLimits(findings);
  warnOfOmissions(path, state);
  return { ...source, header: state.header!, objects: state.objects };
}

export function download(system: Client, name: string, scheduled?: string): SnapshotSource {
  const query = scheduled === undefined ? '' : `?${new URLSearchParams({ scheduled })}`;
  const path = clusterPath(name, 'snapshot') + query;
  return {
    label: `the snapshot of ${name}`,
    open: async () => (await system.transfer('GET', path)).body,
    identify: async () => ({ ...identityOf(name, await findClusterObject(system, name)), ...timeIn(scheduled) }),
  };
}

/** The name of a scheduled snapshot begins with its time. */
function timeIn(scheduled = ''): Pick<Identity, 'savedAt'> {
  const savedAt = scheduled.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d)(\d{3}Z)-\d+$/, '$1-$2-$3:$4:$5.$6');
  return savedAt === scheduled ? {} : { savedAt };
}
