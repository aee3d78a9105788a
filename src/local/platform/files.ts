/** Sockets and permissions on each operating system. */

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, realpathSync, rmSync } from 'node:fs';
import { homedir, tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { say } from '../usage.ts';
import { isWindows } from './system.mjs';

/** macOS allows 104 bytes, and Linux 108. */
const MAX_SOCKET_PATH = 100;

export const canBeSocket = (path: string): boolean => !isWindows && Buffer.byteLength(path) <= MAX_SOCKET_PATH;

const nameFor = (folder: string): string => `gunwale-${createHash('sha256').update(folder).digest('hex').slice(0, 16)}`;

/** Where Node.js can listen for a folder: at `file` in it, or else at a place that other users may reach. */
export function ipcPath(folder: string, file: string): string {
  if (isWindows) return `\\\\.\\pipe\\${nameFor(realpathSync.native(folder).toLowerCase())}`;
  const name = `${nameFor(folder)}.sock`;
  return [join(folder, file), join(tmpdir(), name)].find(canBeSocket) ?? join('/tmp', name);
}

/** Where wrangler's library `xdg-app-paths` puts settings. */
export function xdgConfigFolder(): string {
  const { XDG_CONFIG_HOME, APPDATA } = process.env;
  if (XDG_CONFIG_HOME) return XDG_CONFIG_HOME;
  if (isWindows) return join(APPDATA || join(homedir(), 'AppData', 'Roaming'), 'xdg.config');
  return process.platform === 'darwin' ? join(homedir(), 'Library', 'Preferences') : join(homedir(), '.config');
}

/** A Unix socket outlives a killed process, and a named pipe does not. */
export function removeStaleSocket(path: string): void {
  if (!isWindows) rmSync(path, { force: true });
}

/** Windows ignores modes: a new folder has the access list of its parent, which its files inherit in turn. */
export function dropInheritedAccess(folder: string): void {
  if (!isWindows) return;
  const user = [process.env.USERDOMAIN, userInfo().username].filter(Boolean).join('\\');
  const { status } = spawnSync('icacls', [folder, '/inheritance:r', '/grant:r', `${user}:(OI)(CI)F`], {
    windowsHide: true,
  });
  if (status !== 0) say(`Warning: icacls could not make ${folder} private. Other users may be able to read its keys.`);
}

const REMOVE_ATTEMPTS = 100;

/**
 * Windows keeps a file while a process that is ending, or a virus scanner, has it open. And `rmSync` stops without an
 * error if another process removes an entry first, so it is repeated while the folder exists.
 */
export function removeFolder(path: string): void {
  for (let attempts = 0; attempts < REMOVE_ATTEMPTS && existsSync(path); attempts++)
    rmSync(path, { recursive: true, force: true, maxRetries: 10 });
}

/** Only Linux has it. */
export const IP_FORWARDING_FILE = '/proc/sys/net/ipv4/ip_forward';
