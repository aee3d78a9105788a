import { TENANCY_GROUP } from '../apiserver/tenants/cluster-resource.ts';
import type { StoredSettings } from '../apiserver/tenants/settings.ts';
import { withCause } from '../machinery/status/server-causes.ts';
import { notFound, type StatusError, serviceUnavailable, unauthorized } from '../machinery/status/status.ts';

export const noSuchCluster = (name: string): StatusError => notFound({ group: TENANCY_GROUP, name: 'clusters' }, name);

/** Without Retry-After, so that clients report it at once. kubectl drops the message of a failed discovery, but prints a warning. */
function suspended(name: string): StatusError {
  const error = serviceUnavailable(`cluster "${name}" is suspended: "gunwale cluster resume ${name}" starts it again`);
  error.headers.Warning = `299 - "cluster ${name} is suspended"`;
  return withCause('ClusterSuspended', error);
}

/** The error for a request to a cluster that is in a state, or has no settings yet. */
export function notServing(name: string, state: StoredSettings['state']): StatusError {
  if (state === 'deleted') return noSuchCluster(name);
  if (state === 'suspended') return suspended(name);
  if (state === undefined && name === 'default')
    return serviceUnavailable('The cluster has not been created yet: run "gunwale deploy" to create it.');
  // The operator token would have created it.
  if (state === undefined && name === 'system') return unauthorized();
  const activity = state === 'restoring' ? 'restored from a snapshot' : 'created';
  const error = serviceUnavailable(`cluster "${name}" is being ${activity}, please try again later`);
  error.status.details = { retryAfterSeconds: 1 };
  return error;
}
