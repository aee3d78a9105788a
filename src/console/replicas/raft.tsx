/** One Raft group, as a picture and as a table. */
import type { VNode } from 'preact';
import { useRef } from 'preact/hooks';
import type { RaftGroupView, ReplicaView } from '../../apiserver/tenants/overview.ts';
import { Command, commandLine, flag } from '../components/command.tsx';
import { Badge, type Tone } from '../components/values.tsx';
import { clockTime, count, REGIONS } from '../format.ts';

const [WIDTH, HEIGHT, RADIUS] = [400, 236, 32];

const STATES: Record<RaftGroupView['state'], [label: string, tone: Tone, note: string]> = {
  active: ['Active', 'good', 'The leader is replicating.'],
  idle: [
    'Idle',
    'plain',
    'No heartbeats are sent. The next request wakes the group, and elects a leader if it has none.',
  ],
  electing: ['Electing', 'warn', 'Writes wait until the replicas have chosen a leader.'],
  unavailable: ['No quorum', 'bad', 'Writes fail until a majority of the replicas is back. Run gunwale doctor.'],
};

const ROLES: Record<ReplicaView['role'], [label: string, tone: Tone]> = {
  leader: ['Leader', 'good'],
  follower: ['Follower', 'plain'],
  learner: ['Learner', 'info'],
  electing: ['Electing', 'warn'],
  idle: ['Idle', 'plain'],
  unreachable: ['Unreachable', 'bad'],
};

const regionOf = ({ location }: ReplicaView): string => (location ? REGIONS[location] : 'No location hint');

/** By position in the group, so that no replica moves in a failover. */
function positionOf(index: number, total: number): { x: number; y: number } {
  if (total === 1) return { x: WIDTH / 2, y: HEIGHT / 2 - 10 };
  const angle = (index / total) * 2 * Math.PI;
  const lowest = -Math.cos((Math.floor(total / 2) / total) * 2 * Math.PI);
  return { x: WIDTH / 2 + Math.sin(angle) * 145, y: 56 + ((1 - Math.cos(angle)) / (1 + lowest)) * (HEIGHT - 112) };
}

function Picture({ group: { replicas, state }, summary }: { group: RaftGroupView; summary: string }): VNode {
  const placed = replicas.map((replica, i) => ({ ...replica, ...positionOf(i, replicas.length) }));
  const leader = placed.find(({ role }) => role === 'leader');
  return (
    <svg class={`raft ${state}`} viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label={summary}>
      {leader &&
        placed.map(
          ({ id, role, x, y }) =>
            id !== leader.id && <line key={id} class={role} x1={leader.x} y1={leader.y} x2={x} y2={y} />,
        )}
      {placed.map(({ id, role, location, lag, x, y }, i) => (
        <g key={id} class={role} transform={`translate(${x} ${y})`}>
          <circle r={RADIUS} />
          <text class="region" y={-1}>
            {location ?? 'replica'}
          </text>
          <text class="id" y={15}>
            #{id}
          </text>
          <text class="role" y={i === 0 && placed.length > 1 ? -RADIUS - 9 : RADIUS + 18}>
            {ROLES[role][0]}
            {lag ? ` · ${count(lag)} behind` : ''}
          </text>
        </g>
      ))}
    </svg>
  );
}

/** The last change of leader since the page was opened. */
function useFailover({ replicas, term }: RaftGroupView, time: number): string {
  const seen = useRef<{ leader?: number; text: string }>({ text: '' }).current;
  const leader = replicas.find(({ role }) => role === 'leader')?.id;
  if (leader !== undefined && seen.leader !== undefined && leader !== seen.leader)
    seen.text = `${clockTime(time)}: replica ${leader} took over from replica ${seen.leader} in term ${term}.`;
  seen.leader = leader ?? seen.leader;
  return seen.text;
}

interface Props {
  cluster: string;
  group: RaftGroupView;
  time: number;
  /** The last request for it failed. */
  stale: boolean;
}

export function RaftGroup({ cluster, group, time, stale }: Props): VNode {
  const { shard, state, term, replicas } = group;
  const [label, tone, note] = stale
    ? (['Unknown', 'warn', `This was the state at ${clockTime(time)}. It may have changed.`] as const)
    : STATES[state];
  const failover = useFailover(group, time);
  const leader = replicas.find(({ role }) => role === 'leader');
  const lost = replicas.find(({ role }) => role === 'unreachable');
  const summary = leader ? `Replica ${leader.id} leads in term ${term}` : `No leader in term ${term}`;
  return (
    <section class={stale ? 'card stale' : 'card'} aria-label={`Raft group ${shard}`}>
      <div class="card-heading">
        <h2>Raft group {shard}</h2>
        <Badge tone={tone}>{label}</Badge>
        <span class="muted end">Term {count(term)}</span>
      </div>
      <Picture group={group} summary={summary} />
      <table class="plain">
        <thead>
          <tr>
            <th scope="col">Replica</th>
            <th scope="col" class="optional">
              Region
            </th>
            <th scope="col">Role</th>
            <th scope="col" class="number">
              Term
            </th>
            <th scope="col" class="number">
              Lag
            </th>
          </tr>
        </thead>
        <tbody>
          {replicas.map((replica) => (
            <tr key={replica.id}>
              <td>{replica.id}</td>
              <td class="optional">{regionOf(replica)}</td>
              <td>
                <Badge tone={ROLES[replica.role][1]}>{ROLES[replica.role][0]}</Badge>
              </td>
              <td class="number">{replica.term ?? '–'}</td>
              <td class="number">{replica.lag ?? '–'}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="note">{note}</p>
      <div role="status">{failover && <p class="banner info">{failover}</p>}</div>
      {lost && !stale && state !== 'unavailable' && (
        <>
          <p class="note">If replica {lost.id} does not come back, the operator can replace it:</p>
          <Command
            text={commandLine(
              ...['gunwale', 'replicas', 'replace', String(lost.id), '--cluster', cluster],
              ...flag('--shard', shard === 'main' ? '' : shard),
            )}
          />
        </>
      )}
    </section>
  );
}
