/**
 * Keeps the controllers' work from committing after a restore or recovery (a new epoch), or after another object has taken
 * over (a new generation). API calls carry the fence in headers, and storage calls as conditions.
 */

import {
  GENERATION_HEADER,
  type Generation,
  inGeneration,
  ReplacedError,
  readGeneration,
} from '../services/loops-generation.ts';
import { EPOCH_HEADER, type Epoch, EpochEndedError, inEpoch } from './epoch.ts';
import type { Batch, Condition, Keyspace, ProposeResult, Revision } from './keyspace.ts';

/** When the work began. An absent member is not checked. */
export interface Fence {
  epoch?: Revision | undefined;
  generation?: number | undefined;
}

export function setFence(headers: Pick<Headers, 'set'>, { epoch, generation }: Fence): void {
  if (epoch !== undefined) headers.set(EPOCH_HEADER, String(epoch));
  if (generation !== undefined) headers.set(GENERATION_HEADER, String(generation));
}

export function fenceOf(headers: Pick<Headers, 'get'>): Fence {
  const [epoch, generation] = [headers.get(EPOCH_HEADER), headers.get(GENERATION_HEADER)];
  return { epoch: epoch ? Number(epoch) : undefined, generation: generation ? Number(generation) : undefined };
}

/** A JSON list of keys with their revisions. The call writes only while those records are unchanged. */
export const CAUSES_HEADER = 'gunwale-causes';

export function causesOf(headers: Pick<Headers, 'get'>): Condition[] {
  const text = headers.get(CAUSES_HEADER);
  const causes = text === null ? [] : (JSON.parse(text) as [string, Revision][]);
  return causes.map(([key, revision]) => ({ type: 'revision', key, revision }));
}

/** Throws {@link ReplacedError} or {@link EpochEndedError} if the policy is past the fence. */
export function checkFence(fence: Fence, policy: { epoch: Epoch; generation: Generation }): void {
  if (policy.generation.number > (fence.generation ?? Infinity)) throw new ReplacedError(policy.generation.number);
  if (policy.epoch.revision > (fence.epoch ?? Infinity)) throw new EpochEndedError();
}

/** Throws the same, unless the fence is in force when the batch is applied. */
export async function proposeFenced(
  fence: Fence,
  keyspace: Keyspace,
  batch: Batch,
  policyRevision?: Revision,
): Promise<ProposeResult> {
  const generation = fence.generation === undefined ? [] : [inGeneration(fence.generation)];
  const epoch = fence.epoch === undefined ? [] : [inEpoch(fence.epoch)];
  const conditions = [...generation, ...epoch, ...batch.conditions];
  const result = await keyspace.propose({ ...batch, conditions }, policyRevision);
  if ('failed' in result && result.failed === generation[0]) throw new ReplacedError(await readGeneration(keyspace));
  if ('failed' in result && result.failed === epoch[0]) throw new EpochEndedError();
  return result;
}
