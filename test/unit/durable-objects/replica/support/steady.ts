/** Steady traffic on a group of three. */
import { expect } from 'vitest';
import { RETENTION } from '../../../../../durable-objects/keyspace/retention.ts';
import { firstRow } from '../../../../../durable-objects/replica/sql/sql.ts';
import { Group } from '../../../../support/replica-group.ts';

export const IDS = [1, 2, 3];
export const SHORT = { ...RETENTION, ms: 20_000 };
export const ROWS = 'SELECT total_changes()';
export const SIZE = 'SELECT (page_count - freelist_count) * 4096 FROM pragma_page_count, pragma_freelist_count';

export const highest = (group: Group, query: string): number =>
  Math.max(...IDS.map((id) => Number(firstRow(group.member(id).sql, query)![0])));

export async function elected(options: ConstructorParameters<typeof Group>[1] = {}): Promise<Group> {
  const group = new Group(IDS, options);
  await group.elect();
  return group;
}

/** Renews leases with these periods in seconds. Returns the number of renewals. */
export async function renew(group: Group, periods: readonly number[], seconds: number): Promise<number> {
  let renewals = 0;
  for (let second = 0; second < seconds; second++) {
    const end = group.now + 1_000;
    for (const [lease, period] of periods.entries()) {
      if ((second + lease) % period !== 0) continue;
      expect(await group.put(`/registry/leases/${lease}`, 900)).toBe('done');
      renewals++;
    }
    while (group.now < end) await group.pass(Math.min(250, end - group.now));
  }
  return renewals;
}

export async function restart(group: Group): Promise<void> {
  for (const id of IDS) group.stop(id);
  for (const id of IDS) group.start(id);
  await group.elect();
}

export const asleep = (group: Group) => group.until(() => IDS.every((id) => group.driver(id).asleep));
