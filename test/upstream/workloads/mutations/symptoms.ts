export const WORKLOAD_MUTATIONS = 'test/upstream/workloads/mutations';

/** What a failed seed must report, so that an unrelated failure proves nothing. */
export const SYMPTOMS: ReadonlyMap<string, RegExp> = new Map([
  ['backoff-follows-message', /^gunwale: retries do not thin out: create-pods/],
  ['deletions-stop-at-rejection', /^only here: pod \["(deployment|replicaset|controller) /],
  ['rollout-overwrites-claim-update', /^gunwale: the claim \S+ is lost/],
]);
