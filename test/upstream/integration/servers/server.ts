/** What the three kinds of server have in common. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Child } from './child.ts';

export const TOKEN = 'integration-loopback-token';
const READY_TIMEOUT_MS = 120_000;

export type Flag = readonly [name: string, value: string];

export interface Server {
  host: string;
  /** Keeps the address and the objects. */
  reconfigure(flags: readonly Flag[]): Promise<unknown>;
  stop(): Promise<void>;
}

/** The objects of the servers that a test starts with one etcd prefix. */
export interface Store {
  name: string;
  /** The flags that its cluster has now. */
  settings?: string;
  /** The process that has its data folder open. */
  owner?: Server;
  remove?(): Promise<unknown>;
}

export type StartServer = (flags: readonly Flag[], store: Store, log: string) => Promise<Server>;

/** The server did not accept its flags. */
export class Rejection extends Error {}

export const argsOf = (flags: readonly Flag[]): string[] => flags.map(([name, value]) => `--${name}=${value}`);

/** Reads --NAME=VALUE. */
export const flagOf = (arg: string): Flag => [arg.slice(2, arg.indexOf('=')), arg.slice(arg.indexOf('=') + 1)];

export const lastValue = (flags: readonly Flag[], name: string): string | undefined =>
  flags.findLast(([other]) => other === name)?.[1];

export const withDefaults = (flags: readonly Flag[], defaults: Record<string, string>): Flag[] => [
  ...Object.entries(defaults).filter(([name]) => lastValue(flags, name) === undefined),
  ...flags,
];

/** Tests choose the server's certificate, so it is not verified. */
export async function send(
  method: string,
  url: string,
  body?: unknown,
  token = TOKEN,
): Promise<{ status: number; body: string }> {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const call = request(url, { method, headers, rejectUnauthorized: false, signal: AbortSignal.timeout(60_000) });
  const [response] = (await once(call.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
  return { status: response.statusCode!, body: await text(response) };
}

export async function untilReady(host: string, child: Child): Promise<void> {
  const isOk = async (path: string) => (await send('GET', host + path).catch(() => undefined))?.status === 200;
  for (const end = Date.now() + READY_TIMEOUT_MS; Date.now() < end; await sleep(150)) {
    if (!child.isRunning()) throw new Rejection(child.lastLine());
    if ((await isOk('/readyz')) && (await isOk('/api/v1/namespaces/default'))) return;
  }
  throw new Error(`${host} was not ready within two minutes`);
}
