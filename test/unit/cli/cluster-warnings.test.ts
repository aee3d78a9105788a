/** What the cluster commands tell besides their result, against a scripted server. */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, onTestFinished, test, vi } from 'vitest';
import { makeAuthority } from '../../../src/apiserver/tenants/pki.ts';
import { declareCreate } from '../../../src/cli/cluster/create.ts';
import { declareRevoke } from '../../../src/cli/cluster/revoke.ts';
import { declareGet } from '../../../src/cli/cluster/show.ts';
import { declareUpdate } from '../../../src/cli/cluster/update.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { makeServer } from '../../../src/local/pki/certificates.ts';
import { listen } from '../../e2e/cli/run.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const ca = await makeAuthority();
const tls = await makeServer(ca, ['127.0.0.1']);
const TIME = '2026-01-01T00:00:00Z';
const conditions = ['Ready', 'Reconciled'].map((type) => ({ type, status: 'True', observedGeneration: 1 }));
const plain = { metadata: { name: 'a', generation: 1, creationTimestamp: TIME }, spec: {}, status: { conditions } };
const lacking = { ...plain, status: { conditions, eventsLeftOut: { time: TIME, reason: 'they do not fit' } } };
const LOSS = `left out at ${TIME}, because they do not fit`;

/** Each request takes one response. A number is a status. Returns all that was printed. */
async function run(line: string, ...responses: (object | number)[]): Promise<string> {
  const server = createServer(tls, (_, response) => {
    const next = responses.shift() ?? 400;
    if (typeof next === 'number') response.writeHead(next).end('refused');
    else response.end(JSON.stringify(next));
  });
  onTestFinished(() => server.close().closeAllConnections());
  const file = join(temporaryFolder(), 'kubeconfig');
  writeFileSync(file, kubeconfig(`https://127.0.0.1:${await listen(server)}/clusters/system`, ca.cert, { token: 't' }));
  const program = new Command();
  for (const declare of [declareCreate, declareGet, declareRevoke, declareUpdate]) declare(program);
  const spies = [process.stdout, process.stderr].map((stream) => vi.spyOn(stream, 'write').mockReturnValue(true));
  // Each command would leave a listener on standard output.
  const listening = vi.spyOn(process.stdout, 'on').mockReturnThis();
  try {
    await program.parseAsync([...line.split(' '), `--kubeconfig=${file}`], { from: 'user' });
    return spies.flatMap(({ mock }) => mock.calls.map(([chunk]) => chunk)).join('');
  } finally {
    for (const spy of [...spies, listening]) spy.mockRestore();
  }
}

test('create and update warn of events that were left out, and get shows that', async () => {
  const warning = `Warning: events of cluster a were ${LOSS}.`;
  expect(await run('create a --from b', plain, { items: [lacking] })).toContain(warning);
  expect(await run('update a --no-shard', plain, plain, { items: [lacking] })).toContain(warning);
  expect(await run('get a', lacking)).toMatch(new RegExp(`^Events: +${LOSS}$`, 'm'));
});

test('an update does not warn of an earlier loss of events', async () => {
  expect(await run('update a --no-shard', lacking, lacking, { items: [lacking] })).not.toContain('Warning');
});

test('revoke warns that the readers of a kubeconfig Secret keep access', async () => {
  const revoked = { items: [{ id: 'one' }] };
  const renewing = { ...plain, spec: { kubeconfigSecret: { namespace: 'ann' } } };
  expect(await run('revoke a --user ann', revoked, renewing)).toMatch(/Secret ann\/a-kubeconfig .* keeps access/);
  for (const cluster of [plain, 403])
    expect(await run('revoke a --all', revoked, cluster)).toBe('Revoked 1 credential of cluster a.\n');
});
