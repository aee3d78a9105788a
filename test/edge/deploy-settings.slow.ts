/** `gunwale deploy` from a second machine, whose data folder does not know the cluster's settings. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { gunwale, inTerminal, type Outcome } from '../e2e/cli/run.ts';
import { COMPILE_CACHE } from '../runner/execute.ts';
import { MockCloudflare } from '../support/cloudflare/api.ts';
import { openZone } from '../support/cloudflare/zone.ts';
import { temporaryFolder } from '../support/temporary.ts';

const WARNING = /Warning: this undoes stored settings of cluster default: --anonymous-auth\b.* --anonymous-auth=false/;

test('a deploy that would undo a setting of another machine asks, or warns', { timeout: 600_000 }, async () => {
  const folder = temporaryFolder();
  const cloudflare = new MockCloudflare();
  const zone = await openZone(join(folder, 'zone'), () => cloudflare.rig!);
  onTestFinished(async () => {
    zone.close();
    await cloudflare.close();
  });
  const env: NodeJS.ProcessEnv = { ...zone.env, ...(await cloudflare.listen()), ...COMPILE_CACHE };
  const deploy = async (...args: string[]): Promise<Outcome> => {
    const outcome = await gunwale(['deploy', ...args], folder, env).ended;
    expect(outcome.code, outcome.stderr).toBe(0);
    return outcome;
  };
  const anonymousStatus = async (): Promise<number> =>
    (await cloudflare.rig!.fetch('/version', { token: null })).status;
  await deploy('--replicas=1', '--anonymous-auth=false', '--event-ttl=2h');
  env.GUNWALE_ROOT_KEY = readFileSync(join(folder, '.gunwale/cloudflare/root.key'), 'utf8').trim();

  const second = ['--data=second', '--oidc-issuer-url=https://id.test', '--oidc-client-id=a'];
  expect((await deploy(...second, '--dry-run')).stderr).toMatch(WARNING);
  const declined = await inTerminal(['deploy', ...second], 'n\n', folder, env);
  expect(declined).toMatchObject({ code: 1, stdout: expect.stringMatching(WARNING) });
  expect([cloudflare.uploads.length, await anonymousStatus()]).toEqual([1, 401]);

  const { stderr } = await deploy(...second);
  expect([WARNING.test(stderr), stderr.match(/this undoes/g)?.length, await anonymousStatus()]).toEqual([true, 1, 200]);
  const token = JSON.parse(readFileSync(join(folder, 'second/operator.kubeconfig'), 'utf8')).users[0].user.token;
  const { flags } = await cloudflare.rig!.json<{ flags: object }>('/gunwale/v1/clusters/default', { token });
  expect(Object.keys(flags)).toEqual(['event-ttl', 'oidc-issuer-url', 'oidc-client-id']);
});
