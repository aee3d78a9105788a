/** The files that kube-apiserver and kube-controller-manager reload, and what a new version may not change. */
import { isDeepStrictEqual } from 'node:util';
import type { Options } from '../options.ts';
import type { ClusterKeys } from '../pki/certificates.ts';
import { rereadSettings, type Settings } from '../settings.ts';
import { readSetup, type Setup } from '../setup.ts';
import { UsageError } from '../usage.ts';
import { FileReloader } from './reloader.ts';

/** Besides the serving certificates. Other groups of flags keep their settings, even if they name the same file. */
const RELOADED =
  /^((requestheader-)?client-ca-file|root-ca-file|auth(entic|oriz)ation-config|authentication-token-webhook-config-file|authorization-webhook-config-file|(proxy|kubelet)-client-.*|kubelet-certificate-authority|cluster-signing-.*-file)$/;
/** These are in the same groups, but are read once. */
const FIXED = ['oidc-ca-file', 'authorization-policy-file'];

/** Authorizers that must be configured at the start. */
const STATEFUL = ['Node', 'RBAC', 'ABAC'];

function authorizerTypes({ authorization }: Settings): string[] {
  const { authorizers = [] } = authorization as { authorizers?: { type: string }[] };
  return authorizers.map(({ type }) => type).filter((type) => type !== 'Webhook');
}

const anonymousOf = ({ authentication }: Settings): unknown => (authentication as { anonymous: unknown }).anonymous;

function checkChange({ values }: Options, first: Settings, next: Settings): void {
  const reject = (flag: string, reason: string): never => {
    throw new UsageError(`The --${flag} ${values[flag]} needs a restart: ${reason}.`);
  };
  if (!isDeepStrictEqual(anonymousOf(first), anonymousOf(next)))
    reject('authentication-config', 'anonymous changed from the initial configuration file');
  const [before, after] = [authorizerTypes(first), authorizerTypes(next)];
  const missing = before.filter((type) => !after.includes(type));
  if (missing.length > 0) reject('authorization-config', `missing required types: ${missing.join(', ')}`);
  const added = after.find((type) => STATEFUL.includes(type) && !before.includes(type));
  if (added !== undefined) reject('authorization-config', `authorizer type ${added} was not enabled at the start`);
}

/** `first`: the settings at the start. Throws UsageError. */
export function setupReloader(options: Options, first: Settings, keys: ClusterKeys): FileReloader<Setup> {
  const { values } = options;
  const flags = Object.keys(values).filter((name) => RELOADED.test(name));
  const reloaded = [...flags, 'tls-cert-file'].map((name) => values[name]);
  return new FileReloader({
    fixed: FIXED.map((name) => values[name]).filter((path) => !reloaded.includes(path)),
    compute() {
      const settings = flags.length > 0 ? rereadSettings(first, options, flags) : first;
      checkChange(options, first, settings);
      return readSetup(options, settings, keys);
    },
  });
}
