/** How many different watches one replica serves. The test stands in for ten Worker isolates, and speaks their protocol. */
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { watcherBytes } from '../../durable-objects/keyspace/watch-groups.ts';
import { Frames } from '../../src/protocol/wire/frames.ts';
import { decodeFrame, encodeSpec, type WatchSpec } from '../../src/protocol/wire/watch.ts';
import { decodeEnd, REPLY, REQUEST, readRecords, writeRecord } from '../../src/protocol/wire/watch-streams.ts';
import { type Bundle, buildBundle } from './rig/bundle.ts';
import { startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';
import { MEMORY_BOUND } from './rig/support/memory.ts';
import { createCluster } from './rig/support/tenants.ts';

const [SOCKETS, PER_SOCKET] = [10, 5_000];
const NOW = { type: 'now', consistency: { type: 'linearizable' } } as const;

/** As a node has them: its pods, and single objects by name. */
function specOf(index: number): WatchSpec {
  const fields = [{ op: 'in' as const, key: 'spec.nodeName', values: [`node-${index}`] }];
  if (index % 2 === 0) return { prefix: '/registry/pods/', selector: { labels: [], fields }, start: NOW };
  return { prefix: `/registry/configmaps/default/config-${index}`, start: NOW };
}

/** The same Worker, which also passes `/socket/NAME` on to that replica. */
function withSocketRoute(bundle: Bundle): Bundle {
  const contents = `
    import worker from ${JSON.stringify(`./${bundle.main}`)};
    export * from ${JSON.stringify(`./${bundle.main}`)};
    export default {
      fetch(request, env, ctx) {
        const name = request.url.split('/socket/')[1];
        if (name === undefined) return worker.fetch(request, env, ctx);
        return env.REPLICA.getByName(name).fetch('http://replica/' + name + '/watches', { headers: { upgrade: 'websocket' } });
      },
    };`;
  return { ...bundle, main: 'test.js', modules: [{ name: 'test.js', type: 'ESModule', contents }, ...bundle.modules] };
}

test("a created cluster's replica serves 50,000, within what its quota counts", { timeout: 120_000 }, async () => {
  const rig = await startRig({ rtt: 10, versions: { current: withSocketRoute(await buildBundle()) } });
  onTestFinished(() => rig.stop());
  const cluster = await createCluster(rig, 'large');
  const name = `${cluster.uid}/main/2`;
  const { isolate } = rig.objects().find((object) => object.name === name)!;
  const before = (await rig.liveMemory())[isolate]!;
  const outcomes: Record<string, number> = {};
  const changed: number[] = [];
  const note = (message: Buffer): void => {
    for (const { id, kind, body } of readRecords(message)) {
      // A replica that goes to sleep sends one progress frame for all streams of a socket.
      const isFrame = kind === REPLY.frame || kind === REPLY.complete;
      const outcome = isFrame ? decodeFrame(body).type : decodeEnd(body).status;
      if (outcome === 'events') changed.push(id);
      else if (outcome !== 'progress') outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
    }
  };
  let [opened, counted] = [0, 0];
  for (let i = 0; i < SOCKETS; i++) {
    const socket = new WebSocket(`${rig.url}/socket/${name}`, { ca: rig.ca }).on('message', note);
    onTestFinished(() => socket.terminate());
    await once(socket, 'open');
    const frames = new Frames();
    for (const end = opened + PER_SOCKET; opened < end;) {
      const spec = specOf(++opened);
      counted += watcherBytes(spec);
      writeRecord(frames, { id: opened, kind: REQUEST.open, body: encodeSpec(spec) });
    }
    for (const frame of frames.take()) socket.send(frame);
    await expect.poll(() => outcomes, { timeout: 20_000 }).toEqual({ started: opened });
  }
  const after = (await rig.liveMemory())[isolate]!;
  console.log({ after, bytesPerWatch: (after - before) / opened, counted: counted / opened });
  expect(after).toBeLessThan(MEMORY_BOUND);
  expect(after - before).toBeLessThan(counted);
  await cluster.json(`${CORE}/configmaps`, { body: named('config-49999') });
  await expect.poll(() => changed).toEqual([49_999]);
});
