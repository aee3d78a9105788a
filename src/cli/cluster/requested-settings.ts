/** A group of flags yields defaults for the flags that were not given. The server would take those for requests. */
import { parseConfigFile } from '../../apiserver/config/text.ts';
import type { ClusterSpec } from '../../apiserver/tenants/cluster-resource.ts';
import { readGiven } from '../../local/files/files.ts';
import type { ParsedFlags, Settings } from '../../local/flags/group.ts';
import { at, mapOf, size } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject } from '../../machinery/api/object.ts';

/** The values that a clone inherits and that share a group with others, and the flags that set each. */
const SET_BY: Readonly<Record<string, string[]>> = {
  auditLog: ['audit-log-path', 'audit-webhook-config-file'],
  'auditLogOptions.format': ['audit-log-format'],
  'auditLogOptions.mode': ['audit-log-mode'],
  'auditLogOptions.bufferSize': ['audit-log-batch-buffer-size'],
  'auditLogOptions.maxSize': ['audit-log-batch-max-size'],
  'auditLogOptions.maxWaitMilliseconds': ['audit-log-batch-max-wait'],
  'auditLogOptions.truncate.maxEventBytes': ['audit-log-truncate-max-event-size'],
  'auditLogOptions.truncate.maxBatchBytes': ['audit-log-truncate-max-batch-size'],
  clusterCIDR: ['cluster-cidr'],
  nodeCIDRMaskSizeIPv4: ['node-cidr-mask-size-ipv4', 'node-cidr-mask-size'],
  nodeCIDRMaskSizeIPv6: ['node-cidr-mask-size-ipv6', 'node-cidr-mask-size'],
};

function namesAnonymous({ anonymous }: JsonObject, { given, values }: ParsedFlags): boolean {
  if ('anonymous-auth' in given || at(anonymous, 'enabled') !== true || size(at(anonymous, 'conditions')) > 0)
    return true;
  const path = values['authentication-config'];
  const file = typeof path === 'string' ? parseConfigFile(readGiven('authentication configuration', path)) : {};
  return isObject(at(file as JsonObject, 'anonymous'));
}

/** `settings` with only what `flags` ask for. `current` has the settings that stay. */
export function requestedSettings(settings: Settings, flags: ParsedFlags, current: ClusterSpec): Settings {
  const requested = structuredClone(settings) as JsonObject;
  const { authentication } = requested;
  const before = current.settings as JsonObject | undefined;
  if (isObject(authentication) && !namesAnonymous(authentication, flags)) {
    const earlier = at(before, 'authentication', 'anonymous');
    // A file replaces all that the earlier file said.
    if (earlier === undefined || at(before, 'flags', 'authentication-config')) delete authentication.anonymous;
    else authentication.anonymous = earlier;
  }
  if (current.from === undefined) return requested;
  if (isObject(authentication) && 'oidc-issuer-url' in flags.given) authentication.jwt ??= [];
  // The issuers of a file may use any algorithm.
  if (isObject(authentication) && authentication.jwt !== undefined) authentication.signingAlgorithms ??= [];
  for (const [path, names] of Object.entries(SET_BY)) {
    const keys = path.split('.');
    if (!names.some((name) => name in flags.given)) delete mapOf(at(requested, ...keys.slice(0, -1)))[keys.at(-1)!];
  }
  return requested;
}
