import type { JoinResponse } from '../../protocol/groups/join.ts';

/** Tokens of first members by id; integer keys, so that equal lists have equal JSON. */
type Founders = Record<number, string>;

/** A step of a join. The caller adds the tenant and the shard. */
export type BootstrapStep =
  { step: 'peek' | 'prepare' } | { step: 'adopt' | 'start'; token: string; founders: Founders; supersede?: boolean };

/** Sends one step to a member; rejects when it cannot be reached. */
export type AskMember = (id: number, step: BootstrapStep) => Promise<JoinResponse>;

/**
 * `lost` names the members whose disk is not the one that the group began with. `outdated`: the group has removed some
 * of the members. `empty`: none of them has agreed to a group.
 */
export type BootstrapResult =
  | { type: 'bootstrapped' }
  | { type: 'unreachable' }
  | { type: 'outdated' }
  | { type: 'empty' }
  | { type: 'lost'; ids: number[] };

/**
 * Bootstraps a group from empty objects, or completes an interrupted bootstrap. It is safe at any time and from many
 * callers, because a member starts only with a list of tokens, one per disk, to which all members have durably agreed.
 * So a member that has lost its disk stays out and cannot vote twice (see `replica/sql/identity.ts`), and the others
 * start without it if they are a majority. Empty objects stay untouched unless `mayCreate` allows it; `new` skips that
 * check.
 */
export async function bootstrapGroup(
  members: readonly number[],
  ask: AskMember,
  mayCreate: 'new' | (() => Promise<boolean>) = async () => true,
): Promise<BootstrapResult> {
  const seen = await askAll(members, (id) => ask(id, { step: mayCreate === 'new' ? 'prepare' : 'peek' }));
  if (seen === undefined) return { type: 'unreachable' };
  const identities = [...seen.values()];
  if (identities.some((identity) => identity?.state === 'retired')) return { type: 'outdated' };
  const { agreed, isDecided } = leadingList(identities);
  if (agreed === undefined && identities.some((identity) => identity?.state === 'started'))
    return outcome(members.filter((id) => seen.get(id)?.state !== 'started'));
  if (agreed !== undefined) {
    const lost = members.filter((id) => !isFirstMember(seen.get(id) ?? null, agreed));
    const waiting = members.some((id) => !lost.includes(id) && seen.get(id)?.state === 'prepared');
    return waiting ? agree(members, agreed, ask, isDecided) : outcome(lost);
  }
  if (mayCreate !== 'new' && !(await mayCreate())) return { type: 'empty' };
  const prepared = mayCreate === 'new' ? seen : await askAll(members, (id) => ask(id, { step: 'prepare' }));
  if (prepared === undefined) return { type: 'unreachable' };
  return agree(members, Object.fromEntries(members.map((id) => [id, prepared.get(id)!.token])), ask);
}

/**
 * A disk that is lost during the bootstrap can leave the others with two lists. One is decided once a member has
 * started with it or a majority holds it, and then replaces the other on members that have not started.
 */
function leadingList(identities: readonly JoinResponse[]): { agreed: Founders | undefined; isDecided: boolean } {
  const holders = (founders: Founders): JoinResponse[] => identities.filter((identity) => agrees(identity, founders));
  const weight = (founders: Founders): number =>
    holders(founders).some((identity) => identity!.state === 'started') ? identities.length : holders(founders).length;
  const [agreed] = identities
    .flatMap((identity) => (identity?.founders ? [identity.founders] : []))
    .sort((a, b) => weight(b) - weight(a));
  return { agreed, isDecided: agreed !== undefined && weight(agreed) * 2 > identities.length };
}

/** The first member is asked alone, so that it picks one list if concurrent attempts saw different disks. */
async function agree(
  members: readonly number[],
  founders: Founders,
  ask: AskMember,
  supersede = false,
): Promise<BootstrapResult> {
  const rounds = [
    { step: 'adopt', ids: members.slice(0, 1) },
    { step: 'adopt', ids: members },
    { step: 'start', ids: members },
  ] as const;
  let lost: number[] = [];
  for (const { step, ids } of rounds) {
    const settled = await askAll(ids, (id) => ask(id, { step, token: founders[id]!, founders, supersede }));
    if (settled === undefined) return { type: 'unreachable' };
    lost = ids.filter((id) => !isFirstMember(settled.get(id) ?? null, founders));
    const others = ids.filter((id) => !lost.includes(id) && !agrees(settled.get(id) ?? null, founders));
    if (others.length > 0 || lost.length * 2 >= members.length) return { type: 'lost', ids: [...lost, ...others] };
  }
  return outcome(lost);
}

function outcome(lost: number[]): BootstrapResult {
  return lost.length > 0 ? { type: 'lost', ids: lost } : { type: 'bootstrapped' };
}

/** Whether a disk has agreed to this list and to no other. */
function agrees(identity: JoinResponse, founders: Founders): boolean {
  return JSON.stringify(identity?.founders) === JSON.stringify(founders);
}

/** Whether the list names this disk's token. */
function isFirstMember(identity: JoinResponse, founders: Founders): boolean {
  return identity !== null && identity.token === founders[identity.id];
}

async function askAll(
  members: readonly number[],
  ask: (id: number) => Promise<JoinResponse>,
): Promise<Map<number, JoinResponse> | undefined> {
  const settled = await Promise.allSettled(members.map(async (id) => [id, await ask(id)] as const));
  const map = new Map<number, JoinResponse>();
  for (const response of settled) {
    if (response.status === 'rejected') return undefined;
    map.set(...response.value);
  }
  return map;
}
