import type { Tenant } from '../apiserver/tenants/tenant.ts';
import { wrap } from '../keyspace/shared/view.ts';
import { type Deadline, OutcomeUnknownError } from '../protocol/keyspace.ts';
import { requireInTime } from '../protocol/write-deadline.ts';

/** An operation does not begin after its request's deadline. Once it may have written, it finishes or undoes its steps. */
export function beginningBy(deadline: Deadline, tenant: Tenant): Tenant {
  let deadlines: Deadline[] | undefined = [deadline];
  requireInTime({ deadlines });
  return tenant.withLayer((records) =>
    wrap(records, {
      async propose(batch, policyRevision) {
        requireInTime({ deadlines });
        try {
          const result = await records.propose({ ...batch, deadlines }, policyRevision);
          if (result.ok) deadlines = undefined;
          return result;
        } catch (error) {
          if (error instanceof OutcomeUnknownError) deadlines = undefined;
          throw error;
        }
      },
    }),
  );
}
