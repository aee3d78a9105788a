/** A cluster's replicas, traffic, storage and cost. Reading them does not wake the cluster. */
import type { VNode } from 'preact';
import { OVERVIEW_PATH } from '../../apiserver/metrics/paths.ts';
import type { Overview } from '../../apiserver/tenants/overview.ts';
import { type Access, clusterPath } from '../access.ts';
import { polled, useSource } from '../api/subscription.ts';
import { Loaded, Notice } from '../components/states.tsx';
import { RaftGroup } from './raft.tsx';
import { Traffic } from './traffic.tsx';
import { Cost, Storage } from './usage.tsx';

const POLL_MS = 2_000;

export function ReplicasPage({ access, name }: { access: Access; name: string }): VNode {
  const state = useSource(() => {
    const path = access.system ? clusterPath(name, 'overview') : OVERVIEW_PATH;
    return polled(POLL_MS, (signal) => access.own.json<Overview>(path, { signal }));
  }, [access, name]);
  const forbidden = 'Replicas, traffic and cost need the permission below. The other tabs do not.';
  return (
    <Loaded state={state} forbidden={forbidden}>
      {({ time, groups, activity, cost }) => (
        <div class="overview">
          <div class="stack">
            {groups.map((group) => (
              <RaftGroup key={group.shard} cluster={name} group={group} time={time} stale={state.error !== undefined} />
            ))}
          </div>
          <div class="stack">
            <Storage cluster={name} groups={groups} />
            {cost && <Cost cost={cost} countedMs={time - (activity?.since ?? 0)} />}
          </div>
          <div class="wide">
            {activity ? (
              <Traffic activity={activity} time={time} />
            ) : (
              <Notice title="Traffic and cost are not available">
                The cluster's Telemetry object did not respond. The console keeps trying.
              </Notice>
            )}
          </div>
        </div>
      )}
    </Loaded>
  );
}
