/** Fills a rig's cluster without the cost of one API request per object. */
import { setTimeout as sleep } from 'node:timers/promises';
import { keyOf } from '../../../../src/apiserver/resources/keys.ts';
import { recordMeta } from '../../../../src/apiserver/resources/meta.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { encodeStored } from '../../../../src/machinery/codec/stored.ts';
import { encodeProposal, proposalId } from '../../../../src/protocol/storage/commands.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { decodeProposeResponse, decodeResponse } from '../../../../src/protocol/wire/messages.ts';
import { type Bundle, buildBundle } from '../bundle.ts';
import type { Rig } from '../rig.ts';

const BATCH_BYTES = 1 << 20;
const PARALLEL = 2;
const ATTEMPTS = 60;

/**
 * Stores complete built-in objects through the Raft log, encoded and indexed by the server's own functions. They
 * pass no admission and make no work for the control loops. Ends with a redeploy of the unmodified bundle.
 */
export async function bulkLoad(rig: Rig, objects: Iterable<KubeObject>, tenant = 'default'): Promise<void> {
  const bundle = await buildBundle();
  await rig.redeploy({ bundle: withProposeRoute(bundle, tenant) });
  const batches = batchesOf(objects);
  const send = async (): Promise<void> => {
    for (const operations of batches) await propose(rig, operations);
  };
  await Promise.all(Array.from({ length: PARALLEL }, send));
  await rig.redeploy({ bundle });
  await rig.ready();
}

/** The same Durable Objects behind a Worker that forwards `POST /ID` to that replica as a proposal. */
function withProposeRoute(bundle: Bundle, tenant: string): Bundle {
  const contents = `
    export * from ${JSON.stringify(`./${bundle.main}`)};
    export default {
      async fetch(request, env) {
        const replica = env.REPLICA.getByName(${JSON.stringify(`${tenant}/main`)} + new URL(request.url).pathname);
        return new Response(await replica.call('propose', await request.bytes()));
      },
    };`;
  return { ...bundle, main: 'load.js', modules: [{ name: 'load.js', type: 'ESModule', contents }, ...bundle.modules] };
}

function* batchesOf(objects: Iterable<KubeObject>): Generator<Operation[]> {
  const batch: Operation[] = [];
  let bytes = 0;
  for (const object of objects) {
    const resource = builtins
      .get(object.apiVersion!)!
      .values()
      .find(({ kind }) => kind === object.kind)!;
    const { value, tag } = encodeStored(object);
    const key = keyOf(resource, object.metadata.namespace ?? '', object.metadata.name!);
    batch.push({ type: 'put', key, value, meta: recordMeta(resource, object, tag) });
    bytes += value.length;
    if (bytes < BATCH_BYTES) continue;
    bytes = 0;
    yield batch.splice(0);
  }
  if (batch.length > 0) yield batch;
}

async function propose(rig: Rig, operations: Operation[]): Promise<void> {
  let replica = 1;
  for (let attempt = 1; ; attempt++) {
    const id = proposalId(Date.now(), crypto.getRandomValues(new Uint8Array(8)));
    const body = encodeProposal(id, { conditions: [], operations }, undefined);
    const response = await rig.fetch(`/${replica}`, { body, isolate: 0 });
    if (!response.ok) throw new Error(`Loading failed with ${response.status}: ${await response.text()}`);
    const { status, leader, payload } = decodeResponse(new Uint8Array(await response.arrayBuffer()));
    if (status === 'ok' && 'revisions' in decodeProposeResponse(payload)) return;
    if (attempt === ATTEMPTS) throw new Error(`Replica ${replica} did not commit a batch: ${status}.`);
    if (leader === 0 || leader === replica) await sleep(1000);
    else replica = leader;
  }
}
