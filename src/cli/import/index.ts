/** `cluster create --from-kubeconfig`: reads all of the source, then creates the cluster and restores the objects into it. */
import type { Buffer } from 'node:buffer';
import { PROTECTIONS, protect, protectionsOn } from '../../apiserver/config/protections.ts';
import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import type { ClusterObject, ClusterSpec } from '../../apiserver/tenants/cluster-resource.ts';
import { DEFAULTS as DEFAULT_LIMITS } from '../../apiserver/tenants/limits.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { text } from '../../machinery/api/fields.ts';
import { RELEASES, type Release } from '../../machinery/api/releases.ts';
import { lineOf, type PlainRecord } from '../../management/snapshots/entries.ts';
import {
  formatFor,
  joinLines,
  jsonLine,
  nextChecksum,
  type SnapshotHeader,
} from '../../management/snapshots/format.ts';
import type { SpecChange } from '../cluster/spec-flags.ts';
import { untilSettled, type WaitFlags } from '../cluster/wait.ts';
import { Client } from '../shared/client.ts';
import { readKubeconfig } from '../shared/kubeconfig.ts';
import { say, withoutFraction } from '../shared/output.ts';
import { restoreSnapshot } from '../snapshot/restore.ts';
import { removeOmittedDevices } from './devices.ts';
import type { ImportFlags } from './flags.ts';
import { keepNodes, keepPodStates, nodeNames, subtractOmitted } from './nodes.ts';
import { createFilled, type PostCluster } from './provisional.ts';
import { Reader } from './read.ts';
import { addImpliedObjects, consistentRecords } from './references.ts';
import { readOwnService, serviceRangeOf } from './service-range.ts';
import { Source } from './source.ts';
import { Staging } from './staging.ts';
import { addStandIns } from './stand-ins.ts';

/** If the source has no node, or none can be read. */
const FALLBACK_NODES = 3;

/** The source's version, and the closest release that a cluster can be. */
async function versionOf(source: Source): Promise<{ actual: string; closest: Release }> {
  const [, minor] = /^v?1\.(\d{1,4})\b/.exec(text((await source.get('/version')).gitVersion)) ?? [];
  if (minor === undefined) throw new UsageError('its /version names no Kubernetes release');
  const closest = RELEASES.findLast((release) => Number(release.slice(2)) <= Number(minor)) ?? RELEASES[0]!;
  return { actual: `1.${minor}`, closest };
}

function apiSettingsOf({ version, settings }: ClusterSpec): ApiSettings {
  const { runtimeConfig = {}, featureGates = {} } = (settings ?? {}) as Partial<ApiSettings>;
  return { kubernetesVersion: version!, runtimeConfig, featureGates };
}

function* snapshotOf(header: SnapshotHeader, records: Iterable<PlainRecord>): Generator<Buffer, void> {
  const first = jsonLine({ ...formatFor(header.settings), ...header });
  const trailer = { objects: 0, checksum: nextChecksum('', first) };
  yield joinLines([first]);
  for (const record of records) {
    const line = lineOf(record);
    trailer.objects++;
    trailer.checksum = nextChecksum(trailer.checksum, line);
    yield joinLines([line]);
  }
  yield joinLines([jsonLine(trailer)]);
}

export async function importCluster(
  system: Client,
  post: PostCluster,
  change: SpecChange,
  flags: ImportFlags & WaitFlags,
): Promise<ClusterObject> {
  const target = readKubeconfig(flags.fromKubeconfig!, flags.fromContext);
  const source = new Source(new Client(target));
  const { host } = new URL(target.server);
  const unreadable = (error: unknown): never => {
    throw error instanceof UsageError
      ? new UsageError(`Cannot copy the cluster at ${host}: ${oneLine(error.message)}`)
      : error;
  };
  const { actual, closest } = await versionOf(source).catch(unreadable);
  const specWith = (settings: object): ClusterSpec =>
    change({ version: closest, settings: protect({ ...settings }, PROTECTIONS, {}) }, closest);
  // A name that is taken or a quota that is used up must not show only after all has been read.
  const draft = await post(specWith({}), true);
  const settings = apiSettingsOf(draft.spec);
  const { kubernetesVersion } = settings;

  const staging = new Staging();
  const reader = new Reader(source, staging, { ...flags, settings });
  await reader.readAll().catch(unreadable);
  const { notes, unread, omitted, omittedDevices } = reader;
  const createdAt = withoutFraction(new Date().toISOString());
  addStandIns(staging, unread, kubernetesVersion, notes, createdAt);
  const nodes = nodeNames(staging);
  const spec = specWith({
    serviceClusterIPRange: serviceRangeOf(staging, await readOwnService(source).catch(unreadable)),
    simulatedNodes: Math.min(
      // Unread nodes are known only from their pods, and a rollout may need an empty one.
      unread.has('Node') ? Math.max(nodes.length + 1, FALLBACK_NODES) : nodes.length || FALLBACK_NODES,
      draft.spec.limits?.simulatedNodes ?? DEFAULT_LIMITS.simulatedNodes,
    ),
  });
  const { serviceClusterIPRange, simulatedNodes } = spec.settings as {
    serviceClusterIPRange: string;
    simulatedNodes: number;
  };
  addImpliedObjects(staging, createdAt);
  keepNodes(staging, new Set(nodes.slice(0, simulatedNodes)), notes);
  subtractOmitted(staging, omitted, notes);
  removeOmittedDevices(staging, omittedDevices, notes);
  keepPodStates(staging, notes, Date.now());
  if (nodes.length > simulatedNodes)
    notes.add(
      `Not copied: the nodes beyond the first ${simulatedNodes} (see --simulated-nodes and --simulated-node-limit)`,
    );
  if (actual !== kubernetesVersion)
    notes.add(`Changed: the source is Kubernetes ${actual}, and the copy is ${kubernetesVersion}`);

  const protections = protectionsOn(spec.settings);
  const header = {
    cluster: host,
    createdAt,
    revision: 0,
    settings: { serviceClusterIPRange, kubernetesVersion, protections },
  };
  const snapshot = {
    label: `the objects of ${host}`,
    open: async () => snapshotOf(header, consistentRecords(staging, notes)),
  };
  const cluster = await createFilled(
    system,
    post,
    spec,
    (name) => restoreSnapshot(system, name, snapshot, { timeout: flags.timeout }),
    flags,
  );
  for (const line of notes.lines()) say(oneLine(line));
  if (flags.includeSecrets !== undefined)
    say(
      "Warning: the copy holds secret values of the source. Helm's release records include each release's values and Secrets.",
    );
  return untilSettled(system, cluster, flags);
}
