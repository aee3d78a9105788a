/** Checks that the replicas run the Worker's code. After a deploy, an object in memory may keep its old code for minutes. */

import type { MembersResponse } from '../shared/cluster-api.ts';
import type { Outcome } from './result.ts';
import type { Check } from './session.ts';

export const codeVersions: Check = (session) => session.judgeGroup(describeVersions);

/** Throws if a replica runs other code. One that is unreachable is left to the check of the locations. */
export function describeVersions({ codeVersion, replicas = [] }: MembersResponse): Outcome {
  if (codeVersion === undefined)
    return { skipped: 'the Worker reports no version, as under gunwale start or if an earlier release deployed it' };
  const reached = replicas.filter(({ roundTripMs }) => roundTripMs !== null);
  if (reached.length === 0) throw new Error('no replica reported its version');
  const others = reached
    .filter((replica) => replica.codeVersion !== codeVersion)
    .map((replica) => `replica ${replica.id} runs ${replica.codeVersion ?? 'an earlier release'}`);
  if (others.length > 0)
    throw new Error(
      `the Worker runs ${codeVersion}, but ${others.join(', ')}: wait until a deferred or gradual deployment ends, or deploy again`,
    );
  return `the Worker and replicas ${reached.map(({ id }) => id).join(', ')} run ${codeVersion}`;
}
