/** The address at which the agent serves the API on its node. */
import { execFileSync } from 'node:child_process';
import { isIP } from 'node:net';
import type { Endpoint } from '../../apiserver/config/agents.ts';
import { MAX_PORT } from '../../apiserver/config/fields/network.ts';
import { UsageError } from '../../local/usage.ts';

/** Throws UsageError. */
export function parseListen(text: string): Endpoint {
  const [, address = '', port] = /^\[(.+)\]:(\d+)$/.exec(text) ?? /^([^:]+):(\d+)$/.exec(text) ?? [];
  if (isIP(address) === 0 || Number(port) > MAX_PORT)
    throw new UsageError('--listen must be an IP address and a port, such as 127.0.0.1:6443.');
  return { address, port: Number(port) };
}

/** It stays when the agent ends, so that pods' connections are refused here and never leave the node. */
export function addToLoopback(address: string): void {
  const scope = isIP(address) === 4 ? ['scope', 'host'] : ['nodad'];
  try {
    execFileSync('ip', ['address', 'replace', address, 'dev', 'lo', ...scope], { stdio: 'pipe' });
  } catch (error) {
    const { code, stderr } = error as { code?: string; stderr?: Buffer };
    const reason = code === 'ENOENT' ? 'install iproute2' : `${String(stderr).trim()}. Run the agent as root`;
    throw new UsageError(`${address} cannot be added to the loopback interface: ${reason}.`);
  }
}
