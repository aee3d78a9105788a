import { mapOf, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { TENANCY_GROUP } from '../tenants/cluster-resource.ts';
import type { AuditEvent } from './event.ts';

const groupsOf = (user: JsonObject): string =>
  texts(user.groups)
    .map((group) => JSON.stringify(group))
    .join();

/** A line of `--audit-log-format=legacy`. Clusters share the log, so all but `default` add their name. */
export function legacyLine(event: AuditEvent): string {
  const [user, impersonated] = [mapOf(event.user), mapOf(event.impersonatedUser)];
  const cluster = text(mapOf(event.annotations)[`${TENANCY_GROUP}/cluster`]);
  const fields = {
    id: event.auditID,
    stage: event.stage,
    ip: texts(event.sourceIPs)[0] ?? '<unknown>',
    method: event.verb,
    user: user.username ?? '<none>',
    groups: groupsOf(user) || '<none>',
    as: impersonated.username ?? '<self>',
    asgroups: groupsOf(impersonated) || '<lookup>',
    'user-agent': text(event.userAgent),
    namespace: mapOf(event.objectRef).namespace ?? '<none>',
    uri: event.requestURI,
    response: mapOf(event.responseStatus).code ?? '<deferred>',
    ...(cluster && { cluster }),
  };
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${JSON.stringify(String(value))}`);
  return `${text(event.requestReceivedTimestamp).replace(/\.?0{1,6}Z$/, 'Z')} AUDIT: ${pairs.join(' ')}`;
}
