/** The network between the server, which is in this process's namespace, and the nodes. */
import { readFileSync, writeFileSync } from 'node:fs';
import type { Machine } from './machine.ts';
import { ENVIRONMENT } from './programs.ts';
import { run } from './run.ts';

export const SERVER_ADDRESS = '192.0.2.1';
export const SERVER_PORT = 6443;
export const SERVER_URL = `https://${SERVER_ADDRESS}:${SERVER_PORT}`;
export const SERVICE_RANGE = '10.0.0.0/16';
const BRIDGE = 'nodes';

const ip = (...lines: string[]): Promise<string> =>
  run(['ip', '-batch', '-'], { input: `${lines.join('\n')}\n`, env: ENVIRONMENT });

/** Whether this process is in an unused namespace of test/runner/network.sh. */
export function isIsolated(): boolean {
  const hasRoutes = readFileSync('/proc/net/route', 'utf8').trim().includes('\n');
  return !hasRoutes && /^ *test0:/m.test(readFileSync('/proc/net/dev', 'utf8'));
}

export async function createNetwork(): Promise<AsyncDisposable> {
  if (!isIsolated()) throw new Error('Test nodes need a new network namespace: use test/runner/network.sh.');
  await ip(
    `link add ${BRIDGE} address 02:00:00:00:00:01 type bridge`,
    `address add ${SERVER_ADDRESS}/24 dev ${BRIDGE}`,
    `link set ${BRIDGE} up`,
  );
  return { [Symbol.asyncDispose]: async () => void (await ip(`link delete ${BRIDGE}`)) };
}

/** Links a machine to the server. */
export async function connect(machine: Machine): Promise<void> {
  const { name, pid, address } = machine;
  await ip(`link add ${name} type veth peer name eth0 netns ${pid}`, `link set ${name} master ${BRIDGE} up`);
  const lines = [
    'link set lo up',
    'link set eth0 up',
    `address add ${address}/24 dev eth0`,
    `route add default via ${SERVER_ADDRESS}`,
  ];
  await machine.run(['ip', '-batch', '-'], `${lines.join('\n')}\n`);
  await machine.run(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']);
  await machine.write('/etc/hosts', `127.0.0.1 localhost\n${address} ${name}\n`);
  // Nothing listens there, so a lookup of an outside name fails at once.
  await machine.write('/etc/resolv.conf', `nameserver ${SERVER_ADDRESS}\n`);
}

/** Routes each machine's pod range on the others. */
export async function routeBetween(machines: readonly Machine[]): Promise<void> {
  for (const machine of machines)
    for (const { podRange, address } of machines.filter((peer) => peer !== machine))
      await machine.run(['ip', 'route', 'add', podRange, 'via', address]);
}

/** Lets the server dial pods and Services. */
export async function routeToPods(machines: readonly Machine[]): Promise<void> {
  const routes = machines.map(({ podRange, address }) => `route add ${podRange} via ${address}`);
  await ip(...routes, ...machines.slice(0, 1).map(({ address }) => `route add ${SERVICE_RANGE} via ${address}`));
}

/** Drops every connection that the server's side opens to the machine. */
export async function blockInbound(machine: Machine): Promise<void> {
  const rule = ['-s', SERVER_ADDRESS, '-m', 'conntrack', '--ctstate', 'NEW', '-j', 'DROP'];
  await machine.run(['iptables', '-t', 'mangle', '-A', 'PREROUTING', ...rule]);
}

/** Lets nodes reach, at SERVER_URL, a server that listens on 127.0.0.1 only. */
export async function forwardToLoopback(): Promise<AsyncDisposable> {
  writeFileSync(`/proc/sys/net/ipv4/conf/${BRIDGE}/route_localnet`, '1');
  const rule = ['-d', SERVER_ADDRESS, '-p', 'tcp', '--dport', `${SERVER_PORT}`, '-j', 'DNAT', '--to', '127.0.0.1'];
  const edit = async (action: string): Promise<void> => {
    for (const chain of ['PREROUTING', 'OUTPUT'])
      await run(['iptables', '-t', 'nat', action, chain, ...rule], { env: ENVIRONMENT });
  };
  await edit('-A');
  return { [Symbol.asyncDispose]: () => edit('-D') };
}
