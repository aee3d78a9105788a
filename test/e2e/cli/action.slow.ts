/** The cases of action.yml that the documented workflows do not reach. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, watch } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { BARE_DEFINITIONS, gateway, httpRoute } from '../../support/bare-routes.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { startDeployment } from './hosted-previews.ts';
import { expectNoTrace } from './leftovers.ts';
import { Job, type Step } from './simulated-runner.ts';
import { ACTION } from './workflows.ts';

const use = (inputs: Record<string, string> = {}): Step => ({ uses: ACTION, with: inputs });
const event = { pull_request: { number: 42, state: 'open' } };

/** Linux only. */
function serversOf({ temp }: Job): number[] {
  const isServer = (pid: string): boolean => {
    try {
      const args = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      return args.includes('run') && args.some((arg) => arg.startsWith(temp));
    } catch {
      return false;
    }
  };
  return readdirSync('/proc').filter(isServer).map(Number);
}

async function hosted() {
  const deployment = await startDeployment(process.env.PATH!);
  const previews = async (): Promise<string[]> =>
    (await deployment.operator('gunwale cluster list')).match(/^\w+-\S+/gm) ?? [];
  const jobFor = (event: object): Job => new Job({ workspace: temporaryFolder(), env: deployment.env, event });
  return { ...deployment, previews, jobFor };
}

test('two local clusters in a job are separate, and leave nothing', async () => {
  const workspace = temporaryFolder();
  const job = new Job({ workspace });
  await job.run(use({ flags: '--simulated-nodes\n1' }), use({ flags: '--simulated-nodes=2' }));
  const FIRST = job.results[0]!.outputs.kubeconfig!;
  const run = 'kubectl --kubeconfig "$FIRST" get nodes -o name | wc -l; kubectl get nodes -o name | wc -l';
  expect(await job.run({ run, env: { FIRST } })).toBe('1\n2\n');
  expect(await job.finish()).toEqual([]);
  expect(job.summary).toMatch(/^(?:\*\*Cluster default has passed the check\.\*\* No container runs .*\n){2}$/);
  for (const folder of [job.temp, job.home, workspace]) await expectNoTrace(folder);
});

test.each(['local', 'hosted'])('the summary has the report of a %s cluster, as text', async (kind) => {
  const deployment = kind === 'hosted' ? await hosted() : undefined;
  const job = deployment?.jobFor(event) ?? new Job({ workspace: temporaryFolder() });
  await job.run(use({ server: deployment?.server ?? 'local', flags: '--simulated-nodes=1' }));
  await job.run({ run: 'kubectl create deployment web --image="$IMAGE"', env: { IMAGE: 'web:``` ::error::<img>' } });
  expect(await job.finish()).toEqual([]);
  expect(job.summary).toMatch(
    /^\*\*Cluster \S+ has failed the check.*\n\n### .*\n\n````text\nNot ready: Deployment default\/web .*\n {2}InvalidImageName: .*<img>.*\n````\n$/,
  );
});

test("the outputs have a clone's URLs, and the summary also those of later steps", async () => {
  const { server, operator, jobFor } = await hosted();
  const create = (name: string): string => `create ingress ${name} --class=gunwale --rule='*.example.com/=web:80'`;
  await operator(`gunwale cluster update staging --ingress=private
    kubectl --kubeconfig staging create service clusterip web --tcp=80; kubectl --kubeconfig staging ${create('web')}`);
  const job = jobFor(event);
  await job.run(use({ server, from: 'staging' }));
  const { name, 'ingress-url': url, 'ingress-urls': all } = job.results[0]!.outputs;
  expect(url).toMatch(/^https:\/\/web-[^/]+\/$/);
  expect(JSON.parse(all!)).toEqual([
    { kind: 'Ingress', namespace: 'default', name: 'web', host: '*.example.com', url },
  ]);
  const run = `kubectl ${create('api')} >/dev/null; gunwale cluster check "$CLUSTER" --urls | head -1`;
  const later = (await job.run({ run, env: { CLUSTER: name! } })).trim();
  expect(await job.finish()).toEqual([]);
  // Their Service selects no pod.
  expect(job.summary).toMatch(/has failed the check.*Not ready: Ingress default\/web .*NoPodSelected/s);
  expect(job.summary).toContain(`### URLs of cluster ${name}

- \`default/api (*.example.com)\`: <${later}>
- \`default/web (*.example.com)\`: <${url}>
`);
});

test("without an Ingress, the output is a route's URL and not its Gateway's address", async () => {
  const { server, operator, jobFor } = await hosted();
  const apply = (items: object[]): string =>
    `echo '${JSON.stringify({ apiVersion: 'v1', kind: 'List', items })}' | kubectl --kubeconfig staging create -f -`;
  const rule = { backendRefs: [{ name: 'missing', port: 80 }] };
  await operator(`gunwale cluster update staging --ingress=private
    ${apply(BARE_DEFINITIONS)}; ${apply([gateway('edge')[1], httpRoute('web', rule)[1]])}`);
  const job = jobFor(event);
  await job.run(use({ server, from: 'staging' }));
  const { name, 'ingress-url': url, 'ingress-urls': all } = job.results[0]!.outputs;
  const [route, edge] = JSON.parse(all!);
  expect([route, edge.kind]).toEqual([
    { kind: 'HTTPRoute', namespace: 'default', name: 'web', host: '', url },
    'Gateway',
  ]);
  expect(await job.finish()).toEqual([]);
  expect(job.summary).toMatch(/has failed the check.*Not ready: HTTPRoute default\/web .*ServiceNotFound/s);
  expect(job.summary).toContain(`### URLs of cluster ${name}

- \`HTTPRoute default/web\`: <${url}>
- \`Gateway default/edge\`: <${edge.url}>
`);
});

test('a local cluster that was killed is reported, and leaves nothing', async () => {
  const workspace = temporaryFolder();
  const job = new Job({ workspace });
  await job.run(use());
  expect(serversOf(job)).toHaveLength(1);
  process.kill(serversOf(job)[0]!, 'SIGKILL');
  await expect.poll(() => serversOf(job), { timeout: 60_000 }).toEqual([]);
  expect(await job.finish()).toEqual([expect.stringContaining('warning: The cluster stopped during the job.')]);
  for (const folder of [job.temp, workspace]) await expectNoTrace(folder);
});

test('the post step removes its folder while the reaper of a killed cluster removes a part of it', async () => {
  const names = Array.from({ length: 3_000 }, (_, i) => `data/${i}`);
  const folder = temporaryFolder(Object.fromEntries(names.map((name) => [name, ''])));
  const watcher = watch(join(folder, 'data')).once('change', () => {
    watcher.close();
    for (const name of names) rmSync(join(folder, name), { force: true });
  });
  const post = join(import.meta.dirname, '../../../src/action/post.ts');
  await promisify(execFile)(process.execPath, [post], { env: { STATE_folder: folder } });
  expect(existsSync(folder)).toBe(false);
});

test('outside a pull request, previews end with the job, however old its tokens are', async () => {
  const { server, tokens, previews, jobFor } = await hosted();
  const job = jobFor({});
  await job.run(use({ server }), use({ server, ttl: '1h' }));
  expect(await previews()).toEqual(job.results.map(({ outputs }) => outputs.name).sort());
  const expireTokens = (): number => {
    for (const folder of readdirSync(job.temp))
      rmSync(`${job.temp}/${folder}/credentials`, { recursive: true, force: true });
    return tokens.length;
  };

  const beforeStep = expireTokens();
  await job.run({ run: 'kubectl create namespace late' });
  expect(tokens.length).toBeGreaterThan(beforeStep);
  await job.run(use({ server, name: 'kept', keep: 'true' }));
  const beforePost = expireTokens();
  expect(await job.finish()).toEqual([]);
  expect(tokens.length).toBeGreaterThan(beforePost);
  expect(await previews()).toEqual([expect.stringMatching(/^kept-1001-/)]);
  for (const folder of [job.temp, job.home]) await expectNoTrace(folder);
});

test('the cleanup leaves a cluster that the operator has suspended, with a warning', async () => {
  const { server, operator, previews, jobFor } = await hosted();
  const job = jobFor({});
  await job.run(use({ server }));
  const { name } = job.results[0]!.outputs;
  await operator(`gunwale cluster suspend ${name}`);
  expect(await job.finish()).toEqual([expect.stringContaining('warning: The operator has suspended')]);
  expect(await previews()).toEqual([name]);
});

test('the post step deletes only what its step created', async () => {
  const { server, operator, previews, jobFor } = await hosted();
  await operator(`gunwale cluster create taken-7-42
    head -c 700000 /dev/urandom >large
    for n in 1 2 3 4 5 6 7 8; do kubectl --kubeconfig staging create configmap large-$n --from-file=large; done`);
  const job = jobFor(event);
  await job.run(use({ server }), use({ server, keep: 'false' }), use({ server, name: 'again', keep: 'false' }));
  const NAME = job.results[2]!.outputs.name!;
  await job.run({ run: 'gunwale cluster delete "$NAME"; gunwale cluster create "$NAME"', env: { NAME } });

  const failures: [Record<string, string>, string][] = [
    [{}, 'already has the preview preview-7-42'],
    [{ name: 'taken' }, 'taken-7-42'],
    [{ name: 'late', ttl: 'soon\n::add-mask::x' }, 'soon'],
    [{ name: 'full', from: 'staging', flags: '--storage-limit=4Mi' }, 'Cluster full-7-42 failed'],
  ];
  for (const [inputs, message] of failures) {
    const result = await job.step(use({ server, ...inputs }));
    expect(result).toMatchObject({ code: 1, commands: [expect.stringContaining(message)] });
  }
  expect(await previews()).toContain('full-7-42');
  expect(await job.finish()).toEqual([]);
  expect(await previews()).toEqual([NAME, 'preview-7-42', 'taken-7-42']);
  await expectNoTrace(job.temp);
});
