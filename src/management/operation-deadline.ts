import type { Tenant } from '../apiserver/tenants/tenant.ts';
import { firstWriteBy } from '../keyspace/shared/first-write.ts';
import type { Deadline } from '../protocol/storage/keyspace.ts';
import { requireInTime } from '../protocol/storage/write-deadline.ts';

/** An operation does not begin after its request's deadline. Once it may have written, it finishes or undoes its steps. */
export function beginningBy(deadline: Deadline | undefined, tenant: Tenant): Tenant {
  if (deadline === undefined) return tenant;
  requireInTime({ deadlines: [deadline] });
  return tenant.withLayer(firstWriteBy(deadline));
}
