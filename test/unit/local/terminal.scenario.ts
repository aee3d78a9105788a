import { createServer } from 'node:https';
import { expect, onTestFinished, test } from 'vitest';
import { gunwale, listen, type Outcome } from '../../e2e/cli/run.ts';
import { authority } from '../../support/authority.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const TEXT = 'a\u001b[2J\u009b1A\u0007\u202e\r\nok forged';
const CONTROL = /[^\P{Cc}\n]|\u202e/u;

/** Runs a command against a server that gives one response to every request. */
async function against(status: number, body: object, args: string[]): Promise<Outcome> {
  const server = createServer(await (await authority('mock')).issue(['127.0.0.1']), (_, response) =>
    response.writeHead(status).end(JSON.stringify(body)),
  );
  onTestFinished(() => server.close().closeAllConnections());
  const cluster = { server: `https://127.0.0.1:${await listen(server)}`, 'insecure-skip-tls-verify': true };
  const config = JSON.stringify({
    clusters: [{ name: 'a', cluster }],
    users: [{ name: 'a', user: { token: 't' } }],
    contexts: [{ name: 'a', context: { cluster: 'a', user: 'a' } }],
    'current-context': 'a',
  });
  return gunwale([...args, '--kubeconfig=config'], temporaryFolder({ config })).ended;
}

test.each(['doctor', 'cluster list'])("%s prints a server's error on one line, escaped", async (command) => {
  const { stdout, stderr } = await against(403, { kind: 'Status', message: TEXT }, command.split(' '));
  expect(stdout + stderr).toContain('403: a\\u001b[2J\\u009b1A\\u0007\\u202e ok forged');
  expect(stdout + stderr).not.toMatch(CONTROL);
});

test('JSON output is escaped and keeps its meaning', async () => {
  const list = { items: [{ user: TEXT }] };
  const { stdout } = await against(200, list, ['cluster', 'credentials', 'a', '-o', 'json']);
  expect(stdout).not.toMatch(CONTROL);
  expect(JSON.parse(stdout)).toEqual(list);
});

test("replicas list warns of a replica's storage fault, on one line", async () => {
  const members = { leader: 1, voters: [1, 2], learners: [] };
  const replicas = [{ id: 1 }, { id: 2, fault: TEXT }];
  const { code, stdout, stderr } = await against(200, { members, replicas }, ['replicas', 'list']);
  expect({ code, stdout }).toEqual({ code: 0, stdout: '1\tleader\n2\tfollower\n' });
  expect(stderr.match(/^Warning.*/gm)).toEqual(['Warning: replica 2: a\\u001b[2J\\u009b1A\\u0007\\u202e ok forged']);
});
