/** Deploy, destroy with a backup, deploy again and restore: real wrangler, the mock of Cloudflare's API and the rig. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { gunwale, launch, outputOf } from '../e2e/cli/run.ts';
import { MockCloudflare } from '../support/cloudflare/api.ts';
import { serveDeletion } from '../support/cloudflare/deletion.ts';
import { openZone } from '../support/cloudflare/zone.ts';
import { temporaryFolder } from '../support/temporary.ts';

const SECRETS = '/clusters/team/api/v1/namespaces/default/secrets';

test('the backup of a destroyed deployment brings its clusters back', async () => {
  const folder = temporaryFolder();
  const cloudflare = new MockCloudflare();
  const deletions = serveDeletion(cloudflare);
  const zone = await openZone(join(folder, 'zone'), () => cloudflare.rig!);
  zone.rule = (_, response) => cloudflare.rig === undefined && response.writeHead(404).end();
  onTestFinished(async () => {
    zone.close();
    await cloudflare.close();
  });
  const env = { ...zone.env, ...(await cloudflare.listen()) };
  const run = (...args: string[]): Promise<string> => outputOf(gunwale(args, folder, env));

  await run('deploy', '--replicas=1', '--snapshot-bucket=backups', '--add-context');
  expect(await outputOf(launch(['kubectl', 'get', 'namespaces'], folder, env))).toContain('kube-system');
  await run('cluster', 'create', 'team', '--add-context');
  expect(await run('context', 'list')).toMatch(/gunwale-default .*\n\* +gunwale-team /);
  const { token } = JSON.parse(await run('cluster', 'kubeconfig', 'team')).users[0].user;
  const body = { metadata: { name: 'kept' }, stringData: { key: 'value' } };
  await cloudflare.rig!.json(SECRETS, { method: 'POST', token, body });

  const GUNWALE_ROOT_KEY = readFileSync(join(folder, '.gunwale/cloudflare/root.key'), 'utf8');
  const fromCI = ['destroy', '--data=ci', '--name=gunwale', '--yes', '--backup=last.backup'];
  const listing = await outputOf(gunwale(fromCI, folder, { ...env, GUNWALE_ROOT_KEY }));
  expect(listing).toMatch(/Clusters +default .*\n +system .*\n +team .*\n +Durable Objects +Replica, ControlLoops/);
  expect(listing).toMatch(/Left:\n +R2 bucket +backups/);
  expect([deletions.requests, cloudflare.bindings]).toEqual([['false'], undefined]);
  expect(await run('context', 'list')).toBe('');

  await run('destroy', '--yes');
  expect(existsSync(join(folder, '.gunwale/kubeconfig'))).toBe(false);

  await run('deploy');
  expect((await cloudflare.rig!.fetch(`${SECRETS}/kept`, { token })).ok).toBe(false);
  await run('backup', 'restore', 'last.backup');
  const restored = (): Promise<unknown> => cloudflare.rig!.json(`${SECRETS}/kept`, { token });
  await expect.poll(restored).toMatchObject({ data: { key: btoa('value') } });
}, 360_000);
