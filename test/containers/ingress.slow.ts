/** A chart with two hosts, two pods, affinity and rewritten paths, used in a browser through a private link. */
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { sees, visit } from '../console/browser.ts';
import { cleanEngine, Workplace } from './support.ts';

/** All of them reach the same pod in one of 32,768 runs. */
const VISITORS = 16;

beforeEach(cleanEngine);

test('each visitor gets the page from one host, and a session and its WebSocket from the other', async () => {
  const place = new Workplace();
  await place.serve('gunwale start --port=0 --nodes 2 --ingress private');
  const output = await place.run(`docker build -q -t counter:dev docs/examples/counter; gunwale image load counter:dev
    helm install chat ${join(import.meta.dirname, 'chat')} --wait 2>&1 \\
      --set apiHost=$(gunwale cluster hostname default chat) --set apiUrl=$(gunwale cluster hostname default chat --url)
    gunwale cluster check default`);
  expect(output).not.toMatch(/warning/i);
  const [link] = (await place.run('gunwale cluster link default chat')).split('\n');
  const pages = new Set<string | null>();
  for (let i = 0; i < VISITORS; i++) {
    const { page } = await visit(link!);
    await sees(page, 'Served');
    pages.add(await page.locator('h1').textContent());
    await page.close();
  }
  const pods = await place.run("kubectl get pods -o 'jsonpath={.items[*].metadata.name}'");
  expect([...pages].sort()).toEqual(pods.split(' ').map((pod) => `Served by ${pod}`));
});
