import { parseArgs } from 'node:util';
import type { KeyPair } from '../../apiserver/tenants/pki.ts';
import { openEgress } from '../../egress/index.ts';
import { readSecret } from '../files/files.ts';
import { pairOf } from '../flags/readers/identity.ts';
import { UsageError } from '../options.ts';
import { STOP_SIGNALS } from '../process/signals.ts';
import { didYouMean } from '../suggest.ts';
import { printableArgument } from '../usage.ts';

const DEFAULT_PORT = '8790';
/** A key that could be guessed would open the network to everyone. */
const MIN_KEY_LENGTH = 32;
export const USAGE =
  'usage: gunwale egress --key-file FILE [--host ADDRESS] [--port N] [--tls-cert-file FILE --tls-private-key-file FILE]';
const LOOPBACK = /^(localhost|(::ffff:)?127\.[\d.]+|::1)$/i;

/**
 * `npm run egress`: the egress service of a Worker in production, to be run where webhooks, Services and kubelets can be
 * reached. The Worker finds it through a VPC binding `EGRESS` or by the variable `EGRESS_URL`, and knows the key as the
 * secret `EGRESS_KEY`.
 */
export async function egress(args: string[]): Promise<number> {
  const { host, port, key, tls } = options(args);
  if (tls === undefined && !LOOPBACK.test(host))
    process.stderr.write(
      `Warning: without TLS on ${host}, the egress key and the clusters' client keys cross the network in clear text. Pass --tls-cert-file and --tls-private-key-file.\n`,
    );
  const service = await openEgress({ host, port }, key, tls);
  process.stdout.write(`Egress service ready on ${host}:${port}${tls ? ' with TLS' : ''}. Ctrl-C ends it.\n`);
  await new Promise<void>((resolve) => {
    for (const signal of STOP_SIGNALS) process.on(signal, () => resolve());
    process.on('disconnect', () => resolve());
  });
  service.close();
  return 0;
}

export function readEgressKey(file: string): string {
  const key = readSecret('egress key file', file).trim();
  if (key.length < MIN_KEY_LENGTH) throw new UsageError(`${file} must hold at least ${MIN_KEY_LENGTH} characters.`);
  if (/[\r\n]/.test(key)) throw new UsageError(`${file} must hold one line: the key is sent in an HTTP header.`);
  return key;
}

const FLAGS = {
  host: { type: 'string', default: '127.0.0.1' },
  port: { type: 'string', default: DEFAULT_PORT },
  'key-file': { type: 'string' },
  'tls-cert-file': { type: 'string' },
  'tls-private-key-file': { type: 'string' },
} as const;

function flagsIn(args: string[]) {
  try {
    return parseArgs({ args, options: FLAGS }).values;
  } catch (error) {
    // Node.js quotes the argument, which may be the key.
    if ((error as NodeJS.ErrnoException).code === 'ERR_PARSE_ARGS_UNEXPECTED_POSITIONAL')
      throw new UsageError(`This command takes only flags, and one argument belongs to none.\n${USAGE}`);
    const known = Object.keys(FLAGS).map((name) => `--${name}`);
    const unknown = args.map(printableArgument).find((arg) => arg.startsWith('-') && !known.includes(arg));
    if (unknown !== undefined && unknown.length >= MIN_KEY_LENGTH)
      throw new UsageError(
        `An unknown argument begins with "-". It is not shown, because it may be the key.\n${USAGE}`,
      );
    const reason = unknown ? `Unknown argument ${unknown}.${didYouMean(unknown, known)}` : (error as Error).message;
    throw new UsageError(`${reason}\n${USAGE}`);
  }
}

function options(args: string[]): { host: string; port: number; key: string; tls: KeyPair | undefined } {
  const values = flagsIn(args);
  const file = values['key-file'];
  if (file === undefined) throw new UsageError(USAGE);
  const key = readEgressKey(file);
  const port = Number(values.port);
  if (!Number.isInteger(port) || port < 1 || port > 65_535) throw new UsageError(`--port ${values.port} is no port.`);
  return { host: values.host, port, key, tls: pairOf(values, 'tls-cert-file', 'tls-private-key-file') };
}
