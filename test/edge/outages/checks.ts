/** What users expect. Each check throws until it holds, and may be repeated. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { WebSocket } from 'ws';
import { CLUSTERS_PATH, type ClusterObject, TENANCY_VERSION } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { isSettled } from '../../../src/apiserver/tenants/conditions.ts';
import { within } from '../../../src/protocol/within.ts';
import { retry } from '../../support/poll.ts';
import { DEFAULT_REGIONS } from '../rig/platform/index.ts';
import { CORE, deploy, named } from '../rig/support/api.ts';
import { systemOf } from '../rig/support/tenants.ts';
import { type History, REGISTERS, type Register } from './history.ts';
import type { Site } from './site.ts';

export type Check = () => Promise<void>;

const JOBS = '/apis/batch/v1/namespaces/default/jobs';
const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const STALE_MS = 60_000;

/** Runs until it has succeeded once. An earlier attempt may have created the object. */
function atMostOnce(act: () => Promise<unknown>): Check {
  let isDone = false;
  return async () => {
    if (!isDone) await act().catch((error: Error) => assert.match(error.message, /: 409 /));
    isDone = true;
  };
}

const postCluster = ({ rig }: Site, name: string, spec: object) =>
  systemOf(rig).json(CLUSTERS_PATH, { body: { apiVersion: TENANCY_VERSION, kind: 'Cluster', ...named(name), spec } });

export async function podsOf({ team }: Site, selector: string): Promise<string[]> {
  const { items } = await team.json<{ items: Register[] }>(`${CORE}/pods?labelSelector=${selector}`);
  return items.map(({ metadata }) => metadata.name);
}

export function rollout({ team }: Site, app: string): Check {
  const body = named(app, { spec: { selector: { app }, ports: [{ port: 80 }] } });
  const steps = [() => deploy(team, app, 2), () => team.json(`${CORE}/services`, { body })].map(atMostOnce);
  return async () => {
    for (const step of steps) await step();
    const slices = await team.json(`${SLICES}?labelSelector=kubernetes.io/service-name=${app}`);
    assert.equal(JSON.stringify(slices).match(/"ready":true/g)?.length, 2, 'ready endpoints');
  };
}

/** A Job and a cluster that end by themselves. */
export async function startTimers(site: Site, seconds: number): Promise<Record<string, Check>> {
  const metadata = { annotations: { 'gunwale.dev/simulate-duration': `${seconds}s` } };
  const spec = { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] };
  await site.team.json(JOBS, { body: named('job', { spec: { template: { metadata, spec } } }) });
  await postCluster(site, 'brief', { locations: [site.outage.survivor], ttl: `${seconds}s` });
  return {
    job: async () =>
      assert.ok(JSON.stringify(await site.team.json(`${JOBS}/job`)).includes('"completionTime"'), 'not complete'),
    async ttl() {
      const response = await systemOf(site.rig).fetch(`${CLUSTERS_PATH}/brief`);
      const { metadata } = await response.json<ClusterObject>();
      assert.ok(response.status === 404 || metadata.deletionTimestamp, `not expired: ${response.status}`);
    },
  };
}

export function requestChecks(site: Site): Record<string, Check> {
  const { rig, team, auditIds } = site;
  const create = atMostOnce(() => postCluster(site, 'new', {}));
  const audited = atMostOnce(() => rig.json(`${CORE}/podtemplates`, { headers: { 'audit-id': 'during' } }));
  return {
    rollout: rollout(site, 'during'),
    async creation() {
      await create();
      const cluster = await systemOf(rig).json<ClusterObject>(`${CLUSTERS_PATH}/new`);
      assert.ok(isSettled(cluster), JSON.stringify(cluster.status?.conditions ?? 'no status'));
    },
    async metrics() {
      const text = await (await team.fetch('/metrics')).text();
      for (const name of ['apiserver_request_total', 'gunwale_raft_replica_up']) assert.ok(text.includes(name), name);
    },
    audit: () => audited().then(() => assert.ok(auditIds.has('during'), 'not delivered')),
    async exec() {
      const options = { ca: rig.ca, headers: { authorization: `Bearer ${rig.adminToken}` } };
      const socket = new WebSocket(`${rig.url}${CORE}/pods/node/exec?command=c&stdout=1`, 'v5.channel.k8s.io', options);
      const [data] = await within(6_000, once(socket, 'message')).finally(() =>
        socket.on('error', () => {}).terminate(),
      );
      assert.match(String(data), /output/);
    },
  };
}

/** Watches in every region. Each must deliver every acknowledged write in order and in time, or end in time. */
export async function startWatches({ rig }: Site, history: History): Promise<Check> {
  const { metadata } = await rig.json<Register>(REGISTERS);
  const watches = DEFAULT_REGIONS.map((region) => ({ region, endedAt: Infinity, seen: [] as [number, number][] }));
  for (const watch of watches) {
    const { body, status } = await rig.fetch(`${REGISTERS}&watch=1&resourceVersion=${metadata.resourceVersion}`, watch);
    assert.equal(status, 200);
    const read = async () => {
      let rest = '';
      for await (const text of body!.pipeThrough(new TextDecoderStream())) {
        const lines = (rest + text).split('\n');
        rest = lines.pop()!;
        for (const { type, object } of lines.map((line) => JSON.parse(line)))
          if (type === 'MODIFIED') watch.seen.push([Number(object.metadata.resourceVersion), Date.now()]);
      }
    };
    void Promise.allSettled([read()]).then(() => Object.assign(watch, { endedAt: Date.now() }));
  }
  return async () => {
    for (const { region, seen, endedAt } of watches) {
      assert.ok(
        seen.every(([revision], i) => i === 0 || revision > seen[i - 1]![0]),
        `out of order in ${region}`,
      );
      const [arrivals, last] = [new Map(seen), seen.at(-1)?.[0] ?? 0];
      for (const [revision, at] of history.acknowledged) {
        const lateMs = (arrivals.get(revision) ?? (revision > last ? endedAt : Infinity)) - at;
        assert.ok(lateMs <= STALE_MS, `the watch in ${region} missed a write for ${lateMs} ms`);
      }
    }
  };
}

/** Repeats a check. Throws with its last error at the deadline. */
export const eventually = (check: Check, deadline: number): Promise<void> =>
  retry('a check to pass', () => within(Math.max(20_000, deadline - Date.now()), check()), {
    timeoutMs: deadline - Date.now(),
    intervalMs: 1_000,
  });
