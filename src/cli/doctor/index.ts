/** `gunwale doctor`: checks a running cluster as a client sees it. */

import { duration } from '../../local/options.ts';
import { STOP_SIGNALS } from '../../local/process/signals.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { MAX_PROBE_SILENCE_MS } from '../../protocol/edge.ts';
import { BlockedError } from '../shared/client.ts';
import { systemClient } from '../shared/management.ts';
import { type OutputFormat, printAs } from '../shared/output.ts';
import { findTarget, type TargetFlags } from '../shared/target.ts';
import { anonymize } from './anonymize.ts';
import { openSession } from './connect.ts';
import { consolePage } from './console.ts';
import { runFullChecks } from './full/index.ts';
import { TemporaryCluster } from './full/temporary-cluster.ts';
import { authentication, clientCertificates, clientCertificatesIfEnabled } from './identity.ts';
import { controlLoops, unbufferedWatch, writeAndRead } from './objects.ts';
import { Redactor } from './redact.ts';
import { replicaLocations } from './replicas.ts';
import { type Assumption, interrupted, type Result, resultOf, skipped } from './result.ts';
import { type CheckName, type QuickName, selectChecks } from './selection.ts';
import type { Check, Session } from './session.ts';
import { codeVersions } from './versions.ts';

export interface DoctorFlags extends TargetFlags {
  cluster?: string;
  timeout: string;
  silence: string;
  full?: true;
  only?: CheckName[];
  clientCertificates?: true;
  output?: OutputFormat;
}

export const readiness: Check = async ({ client }) => {
  const body = await client.text('GET', '/readyz');
  if (body.trim() !== 'ok') throw new Error('something other than the cluster responds at /readyz: check the route');
  return client.target.server;
};

export async function doctor(flags: DoctorFlags): Promise<number> {
  const secrets = new Redactor();
  const results: Result[] = [];
  const clean = (text: string): string =>
    flags.output ? anonymize(secrets.redact(text), secrets.hosts) : secrets.redact(text);
  for await (const { detail, assumptions, ...rest } of runChecks(flags, secrets)) {
    const cleaned = assumptions?.map((each) => ({ ...each, observed: clean(each.observed) }));
    const result = { ...rest, detail: clean(detail), ...(cleaned && { assumptions: cleaned }) };
    results.push(result);
    if (!flags.output) process.stdout.write(linesOf(result));
  }
  if (flags.output) printAs(flags.output, results);
  return results.some(({ status }) => status === 'failed') ? 1 : 0;
}

function linesOf({ status, name, detail, assumptions = [] }: Result): string {
  const own = `${status.padEnd(9)}${name.padEnd(21)}${oneLine(detail)}\n`;
  const below = ({ name, assumed, observed }: Assumption): string =>
    `${' '.repeat(32)}${name}: assumed ${assumed}; observed ${oneLine(observed)}\n`;
  return own + assumptions.map(below).join('');
}

async function* runChecks(flags: DoctorFlags, secrets: Redactor): AsyncGenerator<Result> {
  const timeoutMs = duration('timeout', flags.timeout) * 1000;
  const silenceMs = duration('silence', flags.silence) * 1000;
  if (silenceMs > MAX_PROBE_SILENCE_MS) throw new UsageError('--silence must be at most 12h.');
  const { quick, full } = selectChecks(flags);
  const { connection, localData } = findTarget(flags);
  secrets.addTarget(connection);
  const session = await openSession(flags, timeoutMs).catch((error: unknown) => {
    throw error instanceof UsageError ? new UsageError(secrets.redact(error.message)) : error;
  });
  secrets.addTarget({ ...session.client.target, ...(await session.client.credentials()) });
  const signal = interruption();
  const obstacle = yield* runQuickChecks(session, checksOf(flags), quick, signal);
  // Now, because the session's credential may expire during the slow checks.
  const cleanups = [await resultOf('cleanup', session.cleanUp())];
  if (obstacle !== undefined) yield* full.map((name) => skipped(name, obstacle));
  else if (full.length > 0) {
    const options = { timeoutMs, silenceMs, signal, secrets, isLocal: localData !== undefined };
    const cluster = new TemporaryCluster(systemClient(flags, timeoutMs), options);
    try {
      yield* runFullChecks(cluster, full);
    } finally {
      cleanups.push(await resultOf('cleanup', cluster.remove()));
    }
  }
  const status = cleanups.some((cleanup) => cleanup.status === 'failed') ? 'failed' : 'ok';
  yield { name: 'cleanup', status, detail: cleanups.map(({ detail }) => detail).join('; ') };
}

function checksOf(flags: DoctorFlags): Record<QuickName, Check> {
  return {
    authentication,
    readiness,
    'write and read': writeAndRead,
    watch: unbufferedWatch,
    'control loops': controlLoops,
    'replica locations': replicaLocations,
    'client certificates': flags.clientCertificates ? clientCertificates : clientCertificatesIfEnabled,
    console: consolePage,
    'code versions': codeVersions,
  };
}

/** Returns why no further check can run, if so. */
async function* runQuickChecks(
  session: Session,
  checks: Record<QuickName, Check>,
  names: QuickName[],
  signal: AbortSignal,
): AsyncGenerator<Result, string | undefined> {
  let obstacle: string | undefined;
  for (const name of names) {
    if (signal.aborted) yield interrupted(name);
    else if (obstacle !== undefined) yield skipped(name, obstacle);
    else {
      const check = checks[name](session).catch((error: unknown) => {
        // Access may cover only the console.
        const stopsAll = name === 'readiness' || (error instanceof BlockedError && name !== 'console');
        if (stopsAll) obstacle = `the ${name} check failed`;
        throw error;
      });
      yield await resultOf(name, check);
    }
  }
  return obstacle;
}

/** Ctrl-C or a closed pipe lets the current request finish, so that what it creates is deleted. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const signal of STOP_SIGNALS) process.on(signal, () => controller.abort());
  process.stdout.on('error', () => controller.abort());
  controller.signal.addEventListener('abort', () => process.stderr.write('Cleaning up …\n'));
  return controller.signal;
}
