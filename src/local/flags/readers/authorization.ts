import { isAbsolute } from 'node:path';
import * as v from 'valibot';
import { parseAbacPolicy } from '../../../apiserver/config/authz/abac.ts';
import {
  AUTHORIZER_TYPES,
  authorizationFaults,
  authorizationFile,
  authorizationSchema,
} from '../../../apiserver/config/authz/configuration.ts';
import { readChecked, wrongFile } from '../../files/files.ts';
import { connectionOf } from '../../kubeconfig/webhook.ts';
import { UsageError } from '../../usage.ts';
import { flagGroup, givenValues, type Values, withDefaults } from '../group.ts';
import { converted, duration, file, list, oneOf } from '../values.ts';
import { readConfigFile } from './config-file.ts';

/** What the flags of authorization were given, by the flags' names; those that were not are absent. */
export type AuthorizationFlags = Partial<Values<typeof authorizationFlags>>;

/** What the Worker is given of them. */
type Given = v.InferInput<typeof authorizationSchema>;
type GivenAuthorizer = NonNullable<Given['authorizers']>[number];

const durationText = converted(duration, (_, text) => text);
const modeList = list<string>({ ...oneOf(...AUTHORIZER_TYPES), placeholder: 'TYPE' });

/** A repeated flag adds modes, except as in flags/fallbacks.ts. One that names a mode again replaces them. */
export function readModes(text: string, previous: string[] = []): string[] {
  const modes = modeList.read(text);
  return modes.some((mode) => previous.includes(mode)) ? modes : [...previous, ...modes];
}

export const authorizationFlags = {
  'authorization-mode': {
    type: { ...modeList, read: readModes },
    default: 'Node,RBAC',
    help: `authorizers, in order: ${AUTHORIZER_TYPES.join(', ')}`,
    notice: (modes: string[]) =>
      modes.slice(0, -1).includes('AlwaysAllow') && 'the modes after AlwaysAllow have no effect',
  },
  'authorization-policy-file': { type: file, help: 'ABAC policy, one JSON object per line' },
  'authorization-webhook-config-file': { type: file, help: 'kubeconfig of the SubjectAccessReview webhook' },
  'authorization-webhook-version': {
    type: oneOf('v1', 'v1beta1'),
    default: 'v1beta1',
    help: 'version of the SubjectAccessReview',
  },
  'authorization-webhook-cache-authorized-ttl': {
    type: durationText,
    default: '5m0s',
    help: 'how long an approval is cached',
  },
  'authorization-webhook-cache-unauthorized-ttl': {
    type: durationText,
    default: '30s',
    help: 'how long a denial is cached',
  },
  'authorization-config': { type: file, help: 'AuthorizationConfiguration, in place of the mode and webhook flags' },
};

export const authorizationGroup = flagGroup(authorizationFlags, (_, parsed) => ({
  authorization: authorizationOf(givenValues(authorizationFlags, parsed)),
}));

const LEGACY = /^authorization-(mode|webhook-.*)$/;
const WEBHOOK_TIMEOUT = '30s';

function flagWebhook(flags: Values<typeof authorizationFlags>): NonNullable<GivenAuthorizer['webhook']> {
  const path = flags['authorization-webhook-config-file'];
  if (path === undefined)
    throw new UsageError('--authorization-mode=Webhook needs --authorization-webhook-config-file.');
  return {
    authorizedTTL: flags['authorization-webhook-cache-authorized-ttl'],
    unauthorizedTTL: flags['authorization-webhook-cache-unauthorized-ttl'],
    timeout: WEBHOOK_TIMEOUT,
    subjectAccessReviewVersion: flags['authorization-webhook-version'],
    failurePolicy: 'NoOpinion',
    connection: connectionOf('webhook configuration', path),
  };
}

function byFlags(flags: AuthorizationFlags): GivenAuthorizer[] | undefined {
  const modes = flags['authorization-mode'] ?? [];
  if (flags['authorization-webhook-config-file'] !== undefined && !modes.includes('Webhook'))
    throw new UsageError('--authorization-webhook-config-file needs --authorization-mode=Webhook.');
  if (modes.length === 0) return undefined;
  if (new Set(modes).size < modes.length) throw new UsageError('--authorization-mode names one twice.');
  return modes.map((type) => ({
    type,
    name: type === 'Webhook' ? 'default' : type.toLowerCase(),
    ...(type === 'Webhook' && { webhook: flagWebhook(withDefaults(authorizationFlags, flags)) }),
  }));
}

function byFile(path: string): GivenAuthorizer[] {
  const what = 'authorization configuration';
  const fail = (why: string) => wrongFile(what, path, why);
  const { authorizers } = readConfigFile(what, path, authorizationFile);
  const [fault] = authorizationFaults(authorizers);
  if (fault !== undefined) throw fail(fault);
  return authorizers.map(({ type, name, webhook }, i) => {
    if (webhook === undefined) return { type, name };
    const { connectionInfo, ...rules } = webhook;
    const file = connectionInfo.kubeConfigFile ?? '';
    const at = `authorizers[${i}].connectionInfo`;
    if (connectionInfo.type !== 'KubeConfigFile') throw fail(`${at}.type: must be KubeConfigFile`);
    if (!isAbsolute(file)) throw fail(`${at}.kubeConfigFile: must be an absolute path`);
    return { type, name, webhook: { ...rules, connection: connectionOf('webhook configuration', file) } };
  });
}

/** What the Worker is told of authorization. Throws UsageError with the path and the reason for what is wrong. */
export function authorizationOf(flags: AuthorizationFlags): Given {
  const file = flags['authorization-config'];
  const legacy = Object.keys(flags).find((flag) => LEGACY.test(flag));
  if (file !== undefined && legacy !== undefined)
    throw new UsageError(`--authorization-config cannot be given together with --${legacy}.`);
  const authorizers = file === undefined ? byFlags(flags) : byFile(file);
  const policy = flags['authorization-policy-file'];
  const asksAbac = authorizers?.some(({ type }) => type === 'ABAC') ?? false;
  if (asksAbac !== (policy !== undefined))
    throw new UsageError('The authorizer ABAC and --authorization-policy-file must be given together.');
  const given = {
    ...(authorizers && { authorizers }),
    ...(policy !== undefined && { abacPolicy: readChecked('authorization policy', policy, parseAbacPolicy) }),
  };
  const result = v.safeParse(authorizationSchema, given);
  const issue = result.issues?.[0];
  const fault = result.success
    ? authorizationFaults(result.output.authorizers)[0]
    : `${issue === undefined ? '' : v.getDotPath(issue)}: ${issue?.message}`;
  if (fault !== undefined) throw new UsageError(`The flags --authorization-… are wrong: ${fault}`);
  return given;
}
