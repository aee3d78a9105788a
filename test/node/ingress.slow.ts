/** Runs the commands of docs/ingress.md. The rig stands in for `gunwale deploy`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { sees, visit } from '../console/browser.ts';
import { findHelm } from '../edge/acceptance/helm.ts';
import { CHECKOUT, type Command } from '../runner/execute.ts';
import { Visitor } from '../support/ingress.ts';
import { BUSYBOX } from './images.ts';
import { GUNWALE } from './join.ts';
import { run } from './run.ts';
import { kubectlProgram, startTestbed, type Testbed } from './testbed.ts';

const VISITORS = 8;
const manual = readFileSync(join(CHECKOUT, 'docs/ingress.md'), 'utf8');
const commands = [...manual.matchAll(/^```sh\n([^`]*)/gm)].flatMap(([, block]) => block!.trim().split('\n'));

function wordsOf(start: string): string[] {
  const found = commands.filter((line) => line.startsWith(start));
  expect(found, start).toHaveLength(1);
  return found[0]!.split(' ');
}

describe.each([
  ['shared isolates', []],
  ['an isolate per cluster', ['--isolate-clusters']],
])('a chart on two real nodes, with %s', (_, flags) => {
  let testbed: Testbed;
  let link: string;

  function runManual(start: string): Promise<string> {
    const [program, ...args] = wordsOf(start).map((word) => (word.startsWith('docs/') ? join(CHECKOUT, word) : word));
    const programs: Record<string, Command> = { gunwale: GUNWALE, helm: [findHelm()!], kubectl: [kubectlProgram()] };
    const env = {
      ...process.env,
      KUBECONFIG: testbed.kubeconfig,
      GUNWALE_KUBECONFIG: join(testbed.server.data, 'operator.kubeconfig'),
    };
    return run([...programs[program!]!, ...args], { env });
  }

  beforeAll(async () => {
    // Browsers resolve this domain to loopback.
    const domain = [wordsOf('gunwale deploy')[2]!, 'ingress.localhost'];
    const [name = '', ...clusterFlags] = wordsOf('gunwale cluster create').slice(3);
    const cluster = { name, flags: clusterFlags.filter((flag) => flag !== '--workload-controllers') };
    testbed = await startTestbed({ server: 'edge', nodes: 2, flags: [...domain, ...flags], cluster });
    for (const machine of testbed.machines)
      await machine.run(['ctr', '--namespace', 'k8s.io', 'images', 'tag', BUSYBOX, 'docker.io/library/busybox:1.37']);
  });
  afterAll(() => testbed?.[Symbol.asyncDispose]());

  test('has a URL, which a link opens in a browser', async () => {
    await runManual('helm install web');
    link = (await runManual('gunwale cluster link')).trim();
    const { origin, hostname } = new URL(link);
    expect(await runManual('kubectl get ingress')).toMatch(new RegExp(`hello.example.com +${hostname} `));
    const { page, expectErrors } = await visit(link);
    expectErrors(/favicon/, /403/);
    await sees(page, 'Hello');
    expect(page.url()).toBe(`${origin}/`);
    expect(await page.evaluate('document.cookie')).toBe('');
    await page.context().clearCookies();
    await page.reload();
    await sees(page, 'This application is private');
  });

  test('is upgraded under load without a failed request', async () => {
    const visitor = new Visitor(readFileSync(join(testbed.server.data, 'pki/ca.crt'), 'utf8'));
    const cookie = (await visitor.visit(link)).headers['set-cookie']![0]!.split(';')[0]!;
    const pods = () => testbed.kubectl(['get', 'pods', '-l', 'app=web', '-o', 'name']);
    const old = (await pods()).trim().split('\n');
    const pages: string[] = [];
    let isDone = false;
    const load = Array.from({ length: VISITORS }, async () => {
      for (; !isDone; await sleep(50)) pages.push(await visitor.page(new URL('/', link), { headers: { cookie } }));
    });
    try {
      await runManual('helm upgrade');
      await testbed.kubectl(['wait', '--for=delete', '--timeout=2m', ...old]);
      await sleep(3_000);
    } finally {
      isDone = true;
      await Promise.all(load);
    }
    expect([...new Set(pages)]).toEqual(['200 <h1>Hello</h1>', '200 <h1>Goodbye</h1>']);
    expect(pages.length).toBeGreaterThan(10 * VISITORS);
    expect(pages.at(-1)).toContain('Goodbye');
  });
});
