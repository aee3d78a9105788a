/** Waiting for a Cluster, against a scripted server. */
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { expect, onTestFinished, test } from 'vitest';
import type { ClusterObject } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { makeAuthority } from '../../../src/apiserver/tenants/pki.ts';
import { untilGone, untilSettled } from '../../../src/cli/cluster/wait.ts';
import { Client } from '../../../src/cli/shared/client.ts';
import { makeServer } from '../../../src/local/pki/certificates.ts';
import { listen } from '../../e2e/cli/run.ts';

type Step = (response: ServerResponse) => unknown;

const ca = await makeAuthority();
const tls = await makeServer(ca, ['127.0.0.1']);
const PATIENT = { timeout: 600, failureGraceMs: 600_000 };

function cluster(reason: string, observedGeneration = 2, uid = 'first'): ClusterObject {
  const status = reason === 'Reconciled' ? 'True' : 'False';
  const condition = { status, reason, message: `now ${reason}`, observedGeneration, lastTransitionTime: '' } as const;
  const conditions = ['Ready', 'Reconciled'].map((type) => ({ type, ...condition }));
  return {
    apiVersion: 'v1',
    kind: 'Cluster',
    metadata: { name: 'a', uid, generation: 2 },
    spec: {},
    status: { conditions },
  };
}

const [working, failed, done] = [cluster('Progressing'), cluster('Failed'), cluster('Reconciled')];
const list =
  (...items: ClusterObject[]): Step =>
  (response) =>
    response.end(JSON.stringify({ metadata: { resourceVersion: '1' }, items }));
const events =
  (type: string, ...objects: object[]): Step =>
  (response) =>
    response.write(objects.map((object) => `${JSON.stringify({ type, object })}\n`).join(''));
const error =
  (code: number): Step =>
  (response) =>
    response.writeHead(code).end('no');
const broken: Step = (response) => response.write('{"type":', () => response.destroy());

/** Each request takes one step. A further request fails the wait. */
async function serve(...steps: Step[]): Promise<Client> {
  const server = createServer(tls, (_, response) => (steps.shift() ?? error(400))(response));
  onTestFinished(() => server.close().closeAllConnections());
  return new Client({ server: `https://127.0.0.1:${await listen(server)}`, authority: ca.cert });
}

test('one list and one watch see past an outdated status and a passing failure', async () => {
  const system = await serve(list(cluster('Reconciled', 1)), events('MODIFIED', failed, working, done));
  expect(await untilSettled(system, working, PATIENT)).toEqual(done);
});

test('the wait ends once its spec is in force, although the spec has changed again', async () => {
  const [behind, applied] = [1, 2].map((observed) => {
    const state = cluster('Reconciled', observed);
    return { ...state, metadata: { ...state.metadata, generation: observed + 2 } };
  });
  const system = await serve(list(behind!), events('MODIFIED', applied!), error(403));
  expect(await untilSettled(system, working, { timeout: 20 })).toEqual(applied);
});

test('the wait survives a 503, a broken watch and an expired one', async () => {
  const system = await serve(error(503), list(working), broken, list(working), events('ERROR', {}), list(done));
  expect(await untilSettled(system, working, PATIENT)).toEqual(done);
});

test.each([
  ['Cluster a failed: now Failed', [list(working), events('MODIFIED', failed)], { failureGraceMs: 1 }],
  ['is not done after 0.1 s', [list(working), events('MODIFIED', working)], { timeout: 0.1 }],
  ['was deleted', [list(working), events('DELETED', working)], {}],
  ['was deleted', [list(cluster('Reconciled', 2, 'second'))], {}],
  ['401', [error(401)], {}],
])('it ends with "%s"', async (message, steps, options) => {
  await expect(untilSettled(await serve(...steps), working, { ...PATIENT, ...options })).rejects.toThrow(message);
});

test('a deletion ends when the object is gone, and a lost permission does not count as that', async () => {
  await expect(untilGone(await serve(list(done), events('DELETED', done)), done, PATIENT)).resolves.toBeUndefined();
  await expect(untilGone(await serve(list(done), error(403)), done, PATIENT)).rejects.toThrow('403');
});
