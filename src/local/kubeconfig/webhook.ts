/** The kubeconfig files that say how to reach a webhook. */

import type { Connection, Credentials } from '../../apiserver/outbound/connection.ts';
import { readParsed } from '../files/files.ts';
import { chooseContext, impersonationField, parseKubeconfig, shownBy, type User, warnIgnored } from './reader.ts';

/** Throws if the webhook would be called with more rights than the file says. */
function webhookCredentials(who: User, path: string): Credentials {
  const field = impersonationField(who);
  if (field !== undefined)
    throw new Error(`${field}: it is not supported for webhooks; use that user's own credentials`);
  const shown = shownBy(who, path);
  const plugin = (['exec', 'auth-provider'] as const).find((name) => who[name]);
  if (plugin && !shown.authorization && !shown.identity)
    warnIgnored(path, plugin, 'the webhook is called without credentials');
  return shown;
}

/**
 * What a kubeconfig file's users show, by their names, which are those of webhooks; the current context's user is `*`
 * where there is none of that name. Throws UsageError.
 */
export function credentialsOf(what: string, path: string): Record<string, Credentials> {
  return readParsed(what, path, (source) => {
    const { users, contexts, 'current-context': current } = parseKubeconfig(path, source);
    const all = Object.fromEntries(users.map(({ name, user: who }) => [name, webhookCredentials(who, path)]));
    const chosen = current && contexts.find(({ name }) => name === current)?.context.user;
    const usual = chosen && Object.hasOwn(all, chosen) ? all[chosen] : undefined;
    return usual === undefined ? all : { '*': usual, ...all };
  });
}

/** How a webhook is reached, by the kubeconfig file that a flag or a configuration names. Throws UsageError. */
export function connectionOf(what: string, path: string): Connection {
  return readParsed(what, path, (source) => {
    const { connection, cluster: found, user: who } = chooseContext([parseKubeconfig(path, source)]);
    if (found['proxy-url']) warnIgnored(path, 'proxy-url', 'webhooks do not support it');
    return { ...connection, ...(who && webhookCredentials(who, path)) };
  });
}
