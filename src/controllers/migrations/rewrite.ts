/** Sends an empty patch to every object of a resource, which stores it again if its stored form is outdated. */

import { ApiError } from '../runtime/api-error.ts';
import type { ControllerClient } from '../runtime/client.ts';
import { pathOf } from '../runtime/connection.ts';
import { pageByPage } from '../runtime/task.ts';
import type { Item, Source } from './source.ts';

/** A note. Without it the migration starts over, which repeats only patches that change nothing. */
interface Progress {
  /** Of the migration. */
  uid: string | undefined;
  /** Objects that were written after this need no patch. */
  resourceVersion: string;
  cursor: string;
  total: number;
  left: number;
}

export type Ending = { type: 'complete' | 'cancelled' } | { type: 'rejected'; error: ApiError; progress: Progress };

export const progressKey = (subject: string): string => `migration ${subject}`;

export const isResourceVersion = (value: string): boolean => /^[1-9]\d*$/.test(value);

const isNewer = (a: string, b: string): boolean =>
  isResourceVersion(a) && isResourceVersion(b) && BigInt(a) > BigInt(b);

/** The migration's own resourceVersion is no bound here, because a restore gives old objects newer ones. */
async function count(cluster: ControllerClient, source: Source, uid: string | undefined): Promise<Progress> {
  let [resourceVersion, total] = ['', 0];
  await pageByPage(cluster.pause, async (cursor) => {
    const page = await source.page(cursor);
    resourceVersion = page.resourceVersion;
    total += page.items.length;
    return page.next;
  });
  return { uid, resourceVersion, cursor: '', total, left: total };
}

/** Returns the rejection, if any. An object that has changed or is gone needs no patch. */
async function rewrite(cluster: ControllerClient, { target }: Source, item: Item): Promise<ApiError | undefined> {
  const path = `${pathOf(target, item.namespace, item.name)}?fieldManager=storage-version-migrator-controller`;
  const metadata = { resourceVersion: item.resourceVersion };
  try {
    await cluster.api.mergePatch(path, { kind: target.kind, apiVersion: target.groupVersion, metadata });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.kind !== 'gone' && error.kind !== 'conflict') return error;
  }
  return undefined;
}

/** Continues where the last run ended. `isWanted` is asked before each page. */
export async function rewriteAll(
  cluster: ControllerClient,
  source: Source,
  { subject, uid }: { subject: string; uid: string | undefined },
  isWanted: () => Promise<boolean>,
): Promise<Ending> {
  const key = progressKey(subject);
  const saved = await cluster.notes.get<Progress>(key);
  let progress = saved !== undefined && saved.uid === uid ? saved : await count(cluster, source, uid);
  while (await isWanted()) {
    const { items, next } = await source.page(progress.cursor).catch(async (error: unknown) => {
      // An aggregated server's continue token has expired.
      if (error instanceof ApiError && error.isExpired) await cluster.notes.set(key, undefined);
      throw error;
    });
    let { left } = progress;
    for (const item of items) {
      const isWritten = isNewer(item.resourceVersion, progress.resourceVersion);
      const error = isWritten ? undefined : await rewrite(cluster, source, item);
      if (error !== undefined) {
        await cluster.notes.set(key, progress);
        return { type: 'rejected', error, progress: { ...progress, left: Math.max(1, left) } };
      }
      left--;
      if (item.after !== undefined) progress = { ...progress, cursor: item.after, left };
    }
    if (next === undefined) return { type: 'complete' };
    progress = { ...progress, cursor: next, left };
    await cluster.notes.set(key, progress);
    await cluster.pause();
  }
  return { type: 'cancelled' };
}
