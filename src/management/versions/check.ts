/** The check before every change of a cluster's Kubernetes version, and before a copy into another version. */

import { CLUSTER_KIND } from '../../apiserver/tenants/cluster-resource.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { causes, invalid } from '../../machinery/status/status.ts';
import type { Keyspace, Revision } from '../../protocol/storage/keyspace.ts';
import type { Steps } from '../../util/steps.ts';
import { isRollback, servingRow, type VersionChange } from './change.ts';
import { lacksFields } from './lost-fields.ts';
import { objectBlocker } from './objects.ts';
import { mayNameRemovedApi, usesInObject } from './removed-apis.ts';
import { scanObjects } from './scan.ts';
import { kubeletSkew } from './skew.ts';

const MAX_LISTED = 20;

/** The first messages, and how many there are. Plain data, so that an upload can keep it between its parts. */
export interface Findings {
  listed: string[];
  count: number;
}

export const noFindings = (): Findings => ({ listed: [], count: 0 });

export function addFinding(findings: Findings, message: string | undefined): void {
  if (message !== undefined && findings.count++ < MAX_LISTED) findings.listed.push(message);
}

export const messagesOf = ({ listed, count }: Findings): string[] =>
  count > listed.length ? [...listed, `and ${count - listed.length} more objects, ${count} in all`] : listed;

/** Throws 422 with a cause for each blocker. */
export function requireNoBlockers(cluster: string, blockers: readonly string[]): void {
  if (blockers.length === 0) return;
  throw invalid(
    CLUSTER_KIND,
    cluster,
    blockers.map((blocker) => causes.forbidden('spec.version', blocker)),
  );
}

export interface ObjectReport {
  blockers: string[];
  warnings: string[];
  /** Objects that have not changed since are covered. */
  revision: Revision;
}

export interface CheckOptions {
  /** The revision of an earlier report without blockers. */
  since?: Revision | undefined;
  /** The kubelets of a copy's Nodes do not connect to it. */
  isCopy?: boolean;
}

export async function* checkObjects(
  keyspace: Keyspace,
  change: VersionChange,
  { since, isCopy }: CheckOptions = {},
): Steps<ObjectReport> {
  const [blockers, warnings] = [noFindings(), noFindings()];
  const revision = yield* scanObjects(keyspace, {
    since,
    isWanted(resource) {
      const row = servingRow(change.to, resource);
      if (isRollback(change) || row === undefined || resource.kind === 'Node') return true;
      return mayNameRemovedApi(change, resource) || lacksFields(row);
    },
    visit(record, resource) {
      const object = decodeStored(record);
      const skew = resource.kind === 'Node' && !isCopy ? kubeletSkew(change, object) : undefined;
      const blocker = skew?.blocks ? skew.message : objectBlocker(change, resource, object);
      if (blocker !== undefined) return addFinding(blockers, blocker);
      addFinding(warnings, skew?.message);
      if (servingRow(change.to, resource) === undefined) return;
      for (const use of usesInObject(change, resource, object)) addFinding(warnings, use);
    },
  });
  return { blockers: messagesOf(blockers), warnings: messagesOf(warnings), revision };
}
