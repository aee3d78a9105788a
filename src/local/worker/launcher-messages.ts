import { replaceConfig, replaceRootKey, shutDown } from '../../deployment/index.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import type { LauncherMessage } from '../../protocol/services/launcher.ts';
import { suspendAtStart } from './suspend-at-start.ts';

export async function handleLauncherMessage(message: LauncherMessage, env: Bindings): Promise<Response> {
  if (message.type === 'suspend') return suspendAtStart(message.names, env);
  await carryOut(message, env);
  return new Response(null, { status: 204 });
}

async function carryOut(message: LauncherMessage, env: Bindings): Promise<void> {
  switch (message.type) {
    case 'rootKey':
      return replaceRootKey(env, message.rootKey);
    case 'config':
      return replaceConfig(env, message.config);
    case 'unready':
    case 'endWatches':
    case 'flush':
      return shutDown(env, message);
  }
}
