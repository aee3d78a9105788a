/** Reads and checks the inputs of action.yml. The command checks the flags, the TTL and the source itself. */
import { input } from './runner.ts';

export interface LocalInputs {
  server: undefined;
  flags: string[];
}

export interface HostedInputs {
  /** An origin. */
  server: string;
  flags: string[];
  from: string;
  name: string;
  ttl: string;
  keep: boolean | undefined;
}

/** Leaves room for two numbers in a cluster name. */
const NAME = /^[a-z0-9][a-z0-9-]{0,35}$/;

export function readInputs(): LocalInputs | HostedInputs {
  const flags: string[] = input('flags').match(/\S+/g) ?? [];
  if (flags.includes('--')) throw new Error('The input "flags" cannot contain "--". Run commands in later steps.');
  if (input('server') !== 'local')
    return { server: server(), flags, from: input('from'), name: name(), ttl: ttl(), keep: keep() };
  const hostedOnly = ['from', 'keep'].find((other) => input(other) !== '');
  if (hostedOnly) throw new Error(`The input "${hostedOnly}" is for hosted previews. Set "server" to https://HOST.`);
  return { server: undefined, flags };
}

/** The messages do not quote the value, which could hold a password. */
function server(): string {
  if (input('server') === '') throw new Error('The input "server" is empty. If it comes from a variable, set that.');
  const url = URL.parse(input('server'));
  if (url?.protocol !== 'https:' || url.href !== `${url.origin}/`)
    throw new Error('The input "server" must be "local" or https://HOST, with no path or user name.');
  return url.origin;
}

function name(): string {
  const text = input('name');
  if (NAME.test(text)) return text;
  throw new Error(
    `The input "name" must be 1 to 36 lowercase letters, digits and hyphens, with no hyphen first, not ${JSON.stringify(text)}.`,
  );
}

function ttl(): string {
  if (input('ttl') === '') throw new Error('The input "ttl" is empty. A preview needs one, such as 24h.');
  return input('ttl');
}

function keep(): boolean | undefined {
  const text = input('keep');
  if (text === '') return undefined;
  if (text === 'true' || text === 'false') return text === 'true';
  throw new Error(`The input "keep" must be true or false, not ${JSON.stringify(text)}.`);
}
