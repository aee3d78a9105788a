/** A set that usually has one member, which then stands for itself. A replica holds tens of thousands of these. */
export type Few<T extends object> = T | Set<T> | undefined;

export function withMember<T extends object>(few: Few<T>, member: T): T | Set<T> {
  if (few === undefined || few === member) return member;
  return few instanceof Set ? few.add(member) : new Set([few, member]);
}

export function withoutMember<T extends object>(few: Few<T>, member: T): Few<T> {
  if (!(few instanceof Set)) return few === member ? undefined : few;
  few.delete(member);
  return few.size > 0 ? few : undefined;
}

export const membersOf = <T extends object>(few: Few<T>): Iterable<T> =>
  few instanceof Set ? few : few === undefined ? [] : [few];

export const sizeOf = <T extends object>(few: Few<T>): number =>
  few instanceof Set ? few.size : few === undefined ? 0 : 1;
