/** `gunwale doctor`: checks a running cluster as a client sees it. */
import { duration } from '../../local/options.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { systemClient } from '../management.ts';
import { findTarget, type TargetFlags } from '../target.ts';
import { openSession } from './connect.ts';
import { consolePage } from './console.ts';
import { runFullChecks } from './full/index.ts';
import { TemporaryCluster } from './full/temporary-cluster.ts';
import { authentication, clientCertificates, clientCertificatesIfEnabled } from './identity.ts';
import { controlLoops, unbufferedWatch, writeAndRead } from './objects.ts';
import { Redactor } from './redact.ts';
import { replicaLocations } from './replicas.ts';
import { interrupted, type Result, resultOf, skipped } from './result.ts';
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
  output?: 'json';
}

const NOT_READY = 'the readiness check failed';
const MAX_SILENCE_SECONDS = 12 * 3600;

export const readiness: Check = async ({ client }) => {
  const body = await client.text('GET', '/readyz');
  if (body.trim() !== 'ok') throw new Error('something other than the cluster responds at /readyz: check the route');
  return client.target.server;
};

export async function doctor(flags: DoctorFlags): Promise<number> {
  const secrets = new Redactor();
  const results: Result[] = [];
  for await (const { name, status, detail: raw } of runChecks(flags, secrets)) {
    const detail = secrets.redact(raw);
    results.push({ name, status, detail });
    if (flags.output !== 'json') process.stdout.write(`${status.padEnd(9)}${name.padEnd(21)}${oneLine(detail)}\n`);
  }
  if (flags.output === 'json') process.stdout.write(`${JSON.stringify(results, null, 2)}\n`);
  return results.some(({ status }) => status === 'failed') ? 1 : 0;
}

async function* runChecks(flags: DoctorFlags, secrets: Redactor): AsyncGenerator<Result> {
  const timeoutMs = duration('timeout', flags.timeout) * 1000;
  const silenceMs = duration('silence', flags.silence) * 1000;
  if (silenceMs > MAX_SILENCE_SECONDS * 1000) throw new UsageError('--silence must be at most 12h.');
  const { quick, full } = selectChecks(flags);
  const { connection, localData } = findTarget(flags);
  secrets.addTarget(connection);
  const session = await openSession(flags, timeoutMs).catch((error: unknown) => {
    throw error instanceof UsageError ? new UsageError(secrets.redact(error.message)) : error;
  });
  secrets.addTarget({ ...session.client.target, ...(await session.client.credentials()) });
  const signal = interruption();
  const ready = yield* runQuickChecks(session, checksOf(flags), quick, signal);
  // Now, because the session's credential may expire during the slow checks.
  const cleanups = [await resultOf('cleanup', session.cleanUp())];
  if (!ready) yield* full.map((name) => skipped(name, NOT_READY));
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

/** Returns false if the readiness check failed. */
async function* runQuickChecks(
  session: Session,
  checks: Record<QuickName, Check>,
  names: QuickName[],
  signal: AbortSignal,
): AsyncGenerator<Result, boolean> {
  let ready = true;
  for (const name of names) {
    if (signal.aborted) yield interrupted(name);
    else if (!ready) yield skipped(name, NOT_READY);
    else {
      const result = await resultOf(name, checks[name](session));
      if (name === 'readiness') ready = result.status === 'ok';
      yield result;
    }
  }
  return ready;
}

/** Ctrl-C or a closed pipe lets the current request finish, so that what it creates is deleted. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => controller.abort());
  process.stdout.on('error', () => controller.abort());
  controller.signal.addEventListener('abort', () => process.stderr.write('Cleaning up …\n'));
  return controller.signal;
}
