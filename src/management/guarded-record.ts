import type { Tenant } from '../apiserver/tenants/tenant.ts';
import { atRevision } from '../protocol/storage/at-revision.ts';
import { putJson } from '../protocol/storage/json-record.ts';
import type { Operation, Revision } from '../protocol/storage/keyspace.ts';

/** The progress of a long operation. Each change is conditional on the last, because a client's requests make them too. */
export abstract class GuardedRecord<T extends object> {
  readonly tenant: Tenant;
  value: T;
  #revision: Revision | undefined;
  protected abstract readonly key: string;

  /** Without a revision, the record must not exist yet. */
  constructor(tenant: Tenant, value: T, revision?: Revision) {
    this.tenant = tenant;
    this.value = value;
    this.#revision = revision;
  }

  /** The error for a record that has changed. */
  protected abstract changed(): Error;

  async commit(operations: Operation[]): Promise<Revision[]> {
    const condition = atRevision(this.key, this.#revision);
    const result = await this.tenant.keyspace().propose({ conditions: [condition], operations });
    if (!result.ok) throw this.changed();
    return result.revisions;
  }

  update(change: Partial<T>, alongside?: Operation[]): Promise<void> {
    return this.replace({ ...this.value, ...change }, alongside);
  }

  /** For a new operation, which must inherit nothing from the last. */
  async replace(value: T, alongside: Operation[] = []): Promise<void> {
    [this.#revision] = await this.commit([putJson(this.key, value), ...alongside]);
    this.value = value;
  }
}
