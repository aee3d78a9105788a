import { type Result, result, sum } from './result.ts';

/** The only skips that `.ci/run` accepts. */
const ALLOWED_SKIPS: readonly { skip: RegExp; reason: string }[] = [
  {
    skip: /^needs a machine that can run containers /,
    reason: 'hosted runners have no cgroup v1, and no package can add it',
  },
  {
    skip: /^rest\/(written-paths|method-not-allowed) · .* \(known disagreement\)$/,
    reason: 'the runtime handles this request before the Worker runs',
  },
];

/** Adds the reason to each listed skip, and turns any other into a failure. */
export function rejectUnlistedSkips(outcome: Result): Result {
  const verdicts = outcome.skipped.map((name) => {
    const allowed = ALLOWED_SKIPS.find(({ skip }) => skip.test(name));
    return allowed
      ? result({ skipped: [`${name}: ${allowed.reason}`] })
      : result({ failures: [`${name} (a skip that test/runner/allowed-skips.ts does not list)`] });
  });
  return sum([{ ...outcome, skipped: [] }, ...verdicts]);
}
