/** A quiet cluster's reads and writes, alone and beside a cluster with default limits that is flooded with lists. */
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import type { Client } from '../../../src/cli/shared/client.ts';
import type { Answers, Flood } from '../flood.ts';
import { atMost, type Figure, percentile, timed } from './figures.ts';
import { CONFIG_MAPS, type Fleet } from './fleet.ts';

const CONNECTIONS = 64;
const LISTED_OBJECTS = 50;
const PAUSE_MS = 10;
const WARM_UP_SECONDS = 3;

export async function* quietBesideFlood(fleet: Fleet, seconds: number): AsyncGenerator<Figure> {
  const [quiet, noisy] = [await fleet.create('quiet'), await fleet.create('noisy')];
  for (let i = 0; i < LISTED_OBJECTS; i++)
    await noisy.text('POST', CONFIG_MAPS, { metadata: { name: `item-${i}` }, data: { text: 'x'.repeat(1000) } });
  await p99Of(quiet, WARM_UP_SECONDS);
  const alone = await p99Of(quiet, seconds);
  const workerData: Flood = {
    kubeconfig: fleet.kubeconfigOf(noisy),
    path: noisy.target.server + CONFIG_MAPS,
    authorization: noisy.target.authorization,
    connections: CONNECTIONS,
  };
  const flood = new Worker(join(import.meta.dirname, '../flood.ts'), { workerData });
  const onset = await p99Of(quiet, WARM_UP_SECONDS);
  const beside = await p99Of(quiet, seconds);
  flood.postMessage('stop');
  const [answers] = (await once(flood, 'message')) as [Answers];
  if (!answers[200]) throw new Error(`the flood was not served: ${JSON.stringify(answers)}`);
  yield { name: 'quiet cluster alone, p99 (ms)', value: alone };
  yield { name: `in the first ${WARM_UP_SECONDS} s of a flood, p99 (ms)`, value: onset };
  yield atMost('beside the flood after that, p99 (ms)', beside, 3 * alone);
  for (const [status, count] of Object.entries(answers))
    yield { name: `flood responses ${status} per second`, value: count / (seconds + WARM_UP_SECONDS) };
}

async function p99Of(client: Client, seconds: number): Promise<number> {
  const [path, times]: [string, number[]] = [`${CONFIG_MAPS}/quiet`, []];
  for (const end = Date.now() + seconds * 1000; Date.now() < end; await sleep(PAUSE_MS)) {
    const change = times.length % 2 === 0 ? undefined : { data: { at: String(Date.now()) } };
    times.push((await timed(() => client.text(change ? 'PATCH' : 'GET', path, change))).ms);
  }
  return percentile(times, 0.99);
}
