/** The plugin's flags, and the kubeconfig user that passes them. */
import { CONSOLE_PATH } from '../../apiserver/tenants/sign-in.ts';
import { UsageError } from '../../local/usage.ts';
import { EXEC_API_VERSION } from '../shared/exec-plugin.ts';

export const FLOWS = ['auto', 'browser', 'device', 'github-actions'] as const;

/** Kubeconfigs hold these, so a release must keep accepting them. */
export interface PluginFlags {
  cluster?: string | undefined;
  system?: string | undefined;
  caData?: string | undefined;
  tlsServerName?: string | undefined;
  user?: string | undefined;
  group?: string[] | undefined;
  expires?: string | undefined;
  issuer?: string | undefined;
  issuerCaData?: string | undefined;
  clientId?: string | undefined;
  scope?: string[] | undefined;
  redirectUrl?: string | undefined;
  audience?: string | undefined;
  flow?: (typeof FLOWS)[number];
}

export function execUser(flags: PluginFlags, clientSecret?: string): { exec: object } {
  const args = Object.entries(flags).flatMap(([key, values]: [string, string | string[] | undefined]) => {
    const flag = key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    return [values ?? []].flat().map((value) => `--${flag}=${value}`);
  });
  return {
    exec: {
      apiVersion: EXEC_API_VERSION,
      command: 'gunwale',
      args: ['credential', ...args],
      ...(clientSecret && { env: [{ name: 'GUNWALE_OIDC_CLIENT_SECRET', value: clientSecret }] }),
      installHint: `This kubeconfig needs the gunwale command on your PATH: see ${new URL(`${CONSOLE_PATH}#/client`, flags.system)}`,
      interactiveMode: 'IfAvailable',
      provideClusterInfo: true,
    },
  };
}

const HOSTS = ['127.0.0.1', '[::1]', 'localhost'];

export function parseRedirectUrl(text = 'http://127.0.0.1/callback'): URL {
  const url = URL.parse(text);
  if (url?.protocol === 'http:' && HOSTS.includes(url.hostname) && !url.search && !url.hash) return url;
  throw new UsageError(`The redirect URL ${text} must be http:// on 127.0.0.1, [::1] or localhost, without a query.`);
}
