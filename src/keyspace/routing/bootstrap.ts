import type { JoinResponse } from '../../protocol/join.ts';

/** Tokens of first members by id; integer keys, so that equal lists have equal JSON. */
type Founders = Record<number, string>;

/** A step of a join as {@link bootstrapGroup} takes it; tenant and shard are the caller's matter. */
export type BootstrapStep =
  | { step: 'peek' | 'prepare' }
  | { step: 'adopt' | 'start'; token: string; founders: Founders; supersede?: boolean };

/** Sends one step to a member; rejects when it cannot be reached. */
export type AskMember = (id: number, step: BootstrapStep) => Promise<JoinResponse>;

/**
 * What became of an attempt: `lost` names members whose disk is not the one that the group began with; `outdated`: the
 * group has gone on without some of them; `empty`: none of them has agreed to a group.
 */
export type BootstrapResult =
  | { type: 'founded' }
  | { type: 'unreachable' }
  | { type: 'outdated' }
  | { type: 'empty' }
  | { type: 'lost'; ids: number[] };

/**
 * Makes the first members of a new group out of empty objects, or completes what a broken-off attempt began. Harmless
 * at any time and from many callers at once: a member starts only with a list of tokens, one for each disk, to which all
 * members have durably agreed, so a member whose disk was lost since stays out (see `replica/sql/identity.ts`). The others
 * start without it as long as they are a majority; it is to be replaced like any other. Empty objects are left
 * untouched unless `mayCreate` says otherwise; with `new` they are prepared at once.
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
    const lost = members.filter((id) => !isFounder(seen.get(id) ?? null, agreed));
    const waiting = members.some((id) => !lost.includes(id) && seen.get(id)?.state === 'prepared');
    return waiting ? agree(members, agreed, ask, isDecided) : outcome(lost);
  }
  if (mayCreate !== 'new' && !(await mayCreate())) return { type: 'empty' };
  const prepared = mayCreate === 'new' ? seen : await askAll(members, (id) => ask(id, { step: 'prepare' }));
  if (prepared === undefined) return { type: 'unreachable' };
  return agree(members, Object.fromEntries(members.map((id) => [id, prepared.get(id)!.token])), ask);
}

/**
 * A disk that is lost during the founding can leave the others with two lists. One is decided once a member has started
 * with it or a majority holds it, and then replaces the other on members that have not started.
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

/** The first member is asked alone: where a disk was lost between two attempts it decides whose list the others see. */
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
    const answers = await askAll(ids, (id) => ask(id, { step, token: founders[id]!, founders, supersede }));
    if (answers === undefined) return { type: 'unreachable' };
    lost = ids.filter((id) => !isFounder(answers.get(id) ?? null, founders));
    const others = ids.filter((id) => !lost.includes(id) && !agrees(answers.get(id) ?? null, founders));
    if (others.length > 0 || lost.length * 2 >= members.length) return { type: 'lost', ids: [...lost, ...others] };
  }
  return outcome(lost);
}

function outcome(lost: number[]): BootstrapResult {
  return lost.length > 0 ? { type: 'lost', ids: lost } : { type: 'founded' };
}

/** Whether a disk has agreed to this list and to no other. */
function agrees(identity: JoinResponse, founders: Founders): boolean {
  return JSON.stringify(identity?.founders) === JSON.stringify(founders);
}

/** Whether a disk is the one that the list means. */
function isFounder(identity: JoinResponse, founders: Founders): boolean {
  return identity !== null && identity.token === founders[identity.id];
}

async function askAll(
  members: readonly number[],
  ask: (id: number) => Promise<JoinResponse>,
): Promise<Map<number, JoinResponse> | undefined> {
  const answers = await Promise.allSettled(members.map(async (id) => [id, await ask(id)] as const));
  const map = new Map<number, JoinResponse>();
  for (const response of answers) {
    if (response.status === 'rejected') return undefined;
    map.set(...response.value);
  }
  return map;
}
