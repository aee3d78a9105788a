/** `gunwale doctor`: checks a running cluster as a client sees it. */
import { duration } from '../../local/options.ts';
import type { TargetFlags } from '../target.ts';
import { oneLine } from '../terminal.ts';
import { openSession } from './connect.ts';
import { consolePage } from './console.ts';
import { authentication, clientCertificates, clientCertificatesIfEnabled } from './identity.ts';
import { controlLoops, unbufferedWatch, writeAndRead } from './objects.ts';
import { replicaLocations } from './replicas.ts';
import type { Check, Session } from './session.ts';

export interface DoctorFlags extends TargetFlags {
  cluster?: string;
  timeout: string;
  clientCertificates?: true;
  output?: 'json';
}

export interface Result {
  name: string;
  status: 'ok' | 'failed' | 'skipped';
  detail: string;
}

export const readiness: Check = async ({ client }) => {
  const body = await client.text('GET', '/readyz');
  if (body.trim() !== 'ok') throw new Error('something other than the cluster responds at /readyz: check the route');
  return client.target.server;
};

export async function doctor(flags: DoctorFlags): Promise<number> {
  const timeoutMs = duration('timeout', flags.timeout) * 1000;
  const session = await openSession(flags, timeoutMs);
  const results: Result[] = [];
  for await (const result of runChecks(session, checksOf(flags), interruption())) {
    results.push(result);
    if (flags.output !== 'json')
      process.stdout.write(`${result.status.padEnd(9)}${result.name.padEnd(21)}${oneLine(result.detail)}\n`);
  }
  if (flags.output === 'json') process.stdout.write(`${JSON.stringify(results, null, 2)}\n`);
  return results.some(({ status }) => status === 'failed') ? 1 : 0;
}

function checksOf(flags: DoctorFlags): Record<string, Check> {
  return {
    authentication,
    readiness,
    'write and read': writeAndRead,
    watch: unbufferedWatch,
    'control loops': controlLoops,
    'replica locations': replicaLocations,
    'client certificates': flags.clientCertificates ? clientCertificates : clientCertificatesIfEnabled,
    console: consolePage,
  };
}

async function* runChecks(
  session: Session,
  checks: Record<string, Check>,
  interrupted: AbortSignal,
): AsyncGenerator<Result> {
  let ready = true;
  for (const [name, check] of Object.entries(checks)) {
    if (interrupted.aborted) yield { name, status: 'failed', detail: 'interrupted' };
    else if (!ready) yield { name, status: 'skipped', detail: 'the readiness check failed' };
    else {
      const result = await resultOf(name, check(session));
      if (check === readiness) ready = result.status === 'ok';
      yield result;
    }
  }
  yield resultOf('cleanup', session.cleanUp());
}

async function resultOf(name: string, running: ReturnType<Check>): Promise<Result> {
  try {
    const outcome = await running;
    return typeof outcome === 'string'
      ? { name, status: 'ok', detail: outcome }
      : { name, status: 'skipped', detail: outcome.skipped };
  } catch (error) {
    return { name, status: 'failed', detail: (error as Error).message };
  }
}

/** Ctrl-C or a closed pipe lets the current check finish, so that its objects are deleted. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => controller.abort());
  process.stdout.on('error', () => controller.abort());
  controller.signal.addEventListener('abort', () => process.stderr.write('Cleaning up after the current check …\n'));
  return controller.signal;
}
