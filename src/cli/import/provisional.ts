/**
 * Creates a cluster that lasts only if it is filled. Until then it has a short TTL that the command keeps extending, so
 * the server deletes it even if the command is killed.
 */

import { constants } from 'node:os';
import type { ClusterObject, ClusterSpec } from '../../apiserver/tenants/cluster-resource.ts';
import { duration } from '../../local/options.ts';
import { STOP_SIGNALS } from '../../local/process/signals.ts';
import { deleteCluster } from '../cluster/delete.ts';
import { patchSpec, unprotected } from '../cluster/protection.ts';
import { untilSettled, type WaitFlags } from '../cluster/wait.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import { isTransient } from '../snapshot/restore.ts';

const GRACE_SECONDS = 60;
const RENEWAL_MS = 10_000;

export type PostCluster = (spec: ClusterSpec, dryRun?: true) => Promise<ClusterObject>;

/** The resourceVersion keeps a request that arrives late, after its timeout, from making a finished copy expire. */
async function renew(system: Client, { metadata: { name, uid } }: ClusterObject, ttl: () => string): Promise<void> {
  const { resourceVersion } = (await system.json<ClusterObject>('GET', clusterPath(name))).metadata;
  await system.json('PATCH', clusterPath(name), { metadata: { uid, resourceVersion }, spec: { ttl: ttl() } });
}

function discard(system: Client, { metadata }: ClusterObject, flags: WaitFlags): Promise<void> {
  const subject = `The copy is incomplete, so cluster ${metadata.name}`;
  return deleteCluster(system, metadata, flags).then(
    () => say(`${subject} was deleted.`),
    (error: Error) => {
      if (!hasStatus(error, 404, 409))
        say(`${subject} expires within ${GRACE_SECONDS} s. Deleting it failed: ${error.message}`);
    },
  );
}

/** Returns as soon as the cluster has the TTL of `spec`, from when on it is complete and must not be discarded. */
export async function createFilled(
  system: Client,
  post: PostCluster,
  spec: ClusterSpec,
  fill: (name: string) => Promise<void>,
  flags: WaitFlags,
): Promise<ClusterObject> {
  const startedAt = Date.now();
  const longest = spec.ttl === undefined ? Infinity : duration('ttl', spec.ttl);
  const shortTtl = (): string => `${Math.min(longest, Math.ceil((Date.now() - startedAt) / 1000) + GRACE_SECONDS)}s`;
  const interrupted = Promise.withResolvers<NodeJS.Signals>();
  const stopListening = (): void => {
    for (const signal of STOP_SIGNALS) process.off(signal, interrupted.resolve);
  };
  // A second signal ends the process at once.
  void interrupted.promise.then(stopListening);
  for (const signal of STOP_SIGNALS) process.on(signal, interrupted.resolve);
  try {
    const created = await post({ ...unprotected(spec), ttl: shortTtl() });
    const filled = whileRenewing(
      () => renew(system, created, shortTtl),
      () => untilSettled(system, created, flags).then(() => fill(created.metadata.name)),
    );
    try {
      const signal = await Promise.race([filled, interrupted.promise]);
      if (signal !== undefined) {
        await discard(system, created, flags);
        process.exit(128 + constants.signals[signal]);
      }
      const lifetime = { ttl: spec.ttl ?? null, deletionProtection: spec.deletionProtection };
      return await retry(RENEWAL_MS, () => patchSpec(system, created, lifetime), isTransient);
    } catch (error) {
      await discard(system, created, flags);
      throw error;
    }
  } finally {
    stopListening();
  }
}

/** No renewal is in flight when this returns. One that fails is made up for by the next. */
async function whileRenewing(extend: () => Promise<unknown>, work: () => Promise<void>): Promise<undefined> {
  let renewal: Promise<unknown> = Promise.resolve();
  const timer = setInterval(() => {
    renewal = Promise.allSettled([renewal, extend()]);
  }, RENEWAL_MS);
  try {
    await work();
  } finally {
    clearInterval(timer);
    await renewal;
  }
}
