/** The user's browser and shell on each operating system. */

import { spawn } from 'node:child_process';
import { shellWord } from '../../util/shell.ts';
import { say } from '../usage.ts';
import { isLinux, isWindows } from './system.mjs';

export function hasBrowser(): boolean {
  const { BROWSER, DISPLAY, WAYLAND_DISPLAY, SSH_CONNECTION } = process.env;
  return Boolean(BROWSER || DISPLAY || WAYLAND_DISPLAY || !(isLinux || SSH_CONNECTION));
}

export function openBrowser(url: string): void {
  const openers: Partial<Record<NodeJS.Platform, string[]>> = {
    darwin: ['open'],
    win32: ['rundll32', 'url.dll,FileProtocolHandler'],
  };
  const [program, ...args] = process.env.BROWSER ? [process.env.BROWSER] : (openers[process.platform] ?? ['xdg-open']);
  spawn(program!, [...args, url], { detached: true, stdio: 'ignore' })
    .on('error', () => say(`${program} could not be started: open the link in a browser.`))
    .unref();
}

/** Quotes for a POSIX shell, or on Windows for PowerShell, which also takes typographic quotes. */
export const localShellWord = (text: string): string =>
  isWindows ? `'${text.replace(/['\u2018-\u201b]/g, '$&$&')}'` : shellWord(text);

/** The shell command that sets an environment variable. */
export const exportCommand = (name: string, value: string): string =>
  `${isWindows ? '$env:' : 'export '}${name}=${localShellWord(value)}`;
