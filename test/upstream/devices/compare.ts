/** Gives both schedulers the pods of a scenario, one at a time. */
import { isDeepStrictEqual } from 'node:util';
import { type Api, pause, type Tree } from '../../e2e/api.ts';
import { succeeded } from '../workloads/mirror.ts';
import { faultsOf } from './checker.ts';
import type { Scenario, Step } from './scenario.ts';
import { claimsOf, createSite, createStep, podsOf, type Writer } from './site.ts';

/** For kube-scheduler's informers. */
export const CATCH_UP_MS = 500;
const PATIENCE_MS = 15_000;

export const writerOf = (api: Api): Writer => ({
  create: (collection, object) => succeeded(api.post(collection, object)),
  mergePatch: (path, patch) => succeeded(api.merge(path, patch)),
});

export const itemsOf = async (api: Api, path: string): Promise<Tree[]> => (await succeeded(api.get(path))).items;

/** Without what differs by chance. */
function comparable({ spec, status }: Tree): Tree {
  const { devices, nodeSelector, allocationTimestamp } = status.allocation;
  const results = devices.results.map((one: Tree) => ({ ...one, shareID: typeof one.shareID }));
  return {
    requests: spec.devices.requests,
    results,
    config: devices.config,
    nodeSelector,
    time: typeof allocationTimestamp,
  };
}

/** Undefined until the scheduler has decided. The nodes of other seeds change the counts in a message. */
export async function outcomeOf(api: Api, namespace: string, { pod: { metadata }, isPinned }: Step): Promise<Tree> {
  const { spec, status } = await succeeded(api.get(`${podsOf(namespace)}/${metadata.name}`));
  if (spec.nodeName === undefined) {
    const { reason, message } = status.conditions?.[0] ?? {};
    const words = message?.replace(/\b\d+(\/\d+)? (?=\D)/g, '').split(/[,.:] /);
    // Of several nodes with an error, any may be the first.
    return (
      reason && { reason, ...((isPinned || reason !== 'SchedulerError') && { words: [...new Set(words)].sort() }) }
    );
  }
  if (!isPinned) return { isPlaced: true };
  const { requestMappings, resourceClaimName } = status.extendedResourceClaimStatus ?? {};
  const names = [...(spec.resourceClaims ?? []).map((one: Tree) => one.resourceClaimName), resourceClaimName];
  const claims = await itemsOf(api, claimsOf(namespace));
  const own = names.flatMap((name) => claims.filter((one) => one.metadata.name === name));
  return { isPlaced: true, claims: own.map(comparable), requestMappings };
}

export interface Tally {
  placed: number;
  unplaced: number;
}

/** Throws at the first difference. It ends once the schedulers may have chosen different nodes. */
export async function compare(
  sides: readonly [ours: Api, theirs: Api],
  scenario: Scenario,
  tally: Tally,
  check: typeof faultsOf = faultsOf,
): Promise<void> {
  const { name } = scenario;
  await Promise.all(sides.map((api) => createSite(writerOf(api), scenario)));
  await pause(CATCH_UP_MS);
  for (const step of scenario.steps) {
    await Promise.all(sides.map((api) => createStep(writerOf(api), name, step)));
    let [ours, theirs]: Tree[] = [];
    for (
      const deadline = Date.now() + PATIENCE_MS;
      ours === undefined || !isDeepStrictEqual(ours, theirs);
      await pause(40)
    ) {
      if (Date.now() > deadline)
        throw new Error(
          `${step.pod.metadata.name}\n  gunwale:   ${JSON.stringify(ours)}\n  reference: ${JSON.stringify(theirs)}`,
        );
      [ours, theirs] = await Promise.all(sides.map((api) => outcomeOf(api, name, step)));
    }
    tally[ours.isPlaced ? 'placed' : 'unplaced']++;
    if (ours.isPlaced && !step.isPinned) break;
    // A later pod could allocate a claim that they share, and this one would then race with the next.
    if (!ours.isPlaced)
      await Promise.all(sides.map((api) => succeeded(api.delete(`${podsOf(name)}/${step.pod.metadata.name}`))));
  }
  const faults = check(scenario, await itemsOf(sides[0], claimsOf(name)), await itemsOf(sides[0], podsOf(name)));
  if (faults.length > 0) throw new Error(faults.join('\n'));
}
