import { spawn } from 'node:child_process';
import { say } from './output.ts';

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
