/**
 * A restore or recovery replaces a cluster's state, and begins a new epoch. Work of an earlier epoch must not commit.
 * The epoch is the revision of a policy record, so every check of the policy revision also covers it.
 * Only a request's first write compares clocks, and skew matters only if it exceeds the duration of the restore.
 */

import { parseJsonBytes } from '../../util/json-bytes.ts';
import { atRevision } from './at-revision.ts';
import { putJson } from './json-record.ts';
import type { Condition, Operation, Revision, StoredRecord } from './keyspace.ts';

export const EPOCH_KEY = '/gunwale/settings/epoch';
/** On a call of the control loops: the epoch in which its work began. */
export const EPOCH_HEADER = 'gunwale-epoch';

export interface Epoch {
  /** 0 until the first restore or recovery. */
  revision: Revision;
  /** In ms. */
  beganAt: number;
}

export const FIRST_EPOCH: Epoch = { revision: 0, beganAt: -Infinity };

/**
 * It goes in a batch that also writes the settings, which makes requests in progress notice it. Earlier releases parse it as
 * a policy object, and ignore it for having no kind.
 */
export const beginEpoch = (beganAt: number): Operation => putJson(EPOCH_KEY, { beganAt });

export const parseEpoch = ({ value, modRevision }: StoredRecord): Epoch => ({
  revision: modRevision,
  beganAt: parseJsonBytes<Pick<Epoch, 'beganAt'>>(value).beganAt,
});

export const inEpoch = (revision: Revision): Condition => atRevision(EPOCH_KEY, revision === 0 ? undefined : revision);

export class EpochEndedError extends Error {
  constructor() {
    super('the request was cancelled because the cluster was restored or recovered while it was in progress');
  }
}
