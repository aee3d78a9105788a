/** A local server's part in the user's kubeconfig. */

import { readFileSync } from 'node:fs';
import { contextFlags, contextNameOf } from '../flags/context.ts';
import type { Options } from '../options.ts';
import { say } from '../usage.ts';
import { refreshContexts } from './context-upkeep.ts';
import type { NewContext } from './contexts.ts';
import { followLinks } from './user-paths.ts';

function contextOf(options: Options, url: string): NewContext | undefined {
  const { 'add-context': addContext, 'context-name': contextName } = contextFlags.values(options);
  const name = contextNameOf({ addContext, contextName }, 'default');
  return name === undefined ? undefined : { name, mark: { cluster: 'default', url, data: followLinks(options.data) } };
}

/** Before the server starts. Throws UsageError. */
export async function checkServerContext(options: Options): Promise<void> {
  const context = contextOf(options, '');
  if (context) (await import('./contexts.ts')).checkContext(context);
}

/** Returns whether `--add-context` has pointed kubectl at the server. A failure does not stop the server. */
export async function applyServerContext(
  options: Options,
  server: { url: string; kubeconfig: string },
): Promise<boolean> {
  await refreshContexts({ url: server.url, data: followLinks(options.data) }, server.kubeconfig);
  const context = contextOf(options, server.url);
  if (context === undefined) return false;
  const { addContext } = await import('./contexts.ts');
  return addContext(context, readFileSync(server.kubeconfig, 'utf8')).catch(({ message }: Error) => {
    say(`Warning: no context was added. ${message}`);
    return false;
  });
}
