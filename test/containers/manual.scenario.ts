/** Follows docs/containers.md with Podman. */
import { readFileSync } from 'node:fs';
import { beforeEach, expect, test } from 'vitest';
import { sees, visit } from '../console/browser.ts';
import { BUSYBOX_ARCHIVE } from './node-image.ts';
import { cleanEngine, containers, runPod, scriptsOf, volumes, Workplace } from './support.ts';

const SETTINGS = ['kernel/panic', 'kernel/panic_on_oops', 'vm/overcommit_memory', 'net/netfilter/nf_conntrack_max'];
const hostSettings = (): string[] => SETTINGS.map((name) => readFileSync(`/proc/sys/${name}`, 'utf8'));

beforeEach(cleanEngine);

test('an image is built, loaded and served, with a webhook and a volume that outlasts a restart', async () => {
  const [start, install] = scriptsOf('docs/containers.md');
  const [place, before] = [new Workplace(), hostSettings()];
  const server = await place.serve(start!);
  expect(await containers()).toEqual(['gunwale-default-1', 'gunwale-default-2']);
  const url = (await place.run(install!)).trim().split('\n').at(-1)!;
  // Its requests neither count as visits, nor reach the webhook's handler, which an empty one would crash.
  expect(await place.run('gunwale cluster check default')).toBe(`Ingress default/web: ${url}\n`);
  const { page } = await visit(url);
  await sees(page, 'Visit number 1');
  await expect(place.run('kubectl create configmap empty')).rejects.toThrow('denied the request: it has no data');
  await place.run('kubectl create configmap full --from-literal=a=b');

  // A pod of the other node finds the Service by its name, and its own address reaches the server.
  const node = await place.run("kubectl get pod -l app=web -o 'jsonpath={.items[0].spec.nodeName}'");
  const other = node === 'gunwale-1' ? 'gunwale-2' : 'gunwale-1';
  const peerPage = 'httpd -f -vv -p 0.0.0.0:80 -h /etc';
  await place.run(`gunwale image load ${BUSYBOX_ARCHIVE}; ${runPod('other', other, peerPage)}`);
  expect(await place.run('kubectl exec other -- wget -qO- http://web')).toBe('<h1>Visit number 2</h1>');
  const addressOf = (selector: string) =>
    place.run(`kubectl get pod -l ${selector} -o 'jsonpath={.items[0].status.podIP}'`);
  await place.run(`kubectl exec deploy/web -- node -e "fetch('http://${await addressOf('run=other')}/hostname')"`);
  expect(await place.run('kubectl logs other')).toContain(`${await addressOf('app=web')}:`);

  expect(hostSettings()).toEqual(before);
  const listeners = readFileSync('/proc/net/tcp', 'utf8').match(/(?<=: )\w+:\w+(?= \S+ 0A )/g);
  expect(listeners?.filter((address) => !address.startsWith('0100007F:'))).toEqual([]);

  expect(await server.stop()).toMatchObject({ code: 0 });
  expect([await containers(), (await volumes()).length]).toEqual([[], 2]);
  const again = await place.serve(start!);
  const visitAgain = async (): Promise<string> => (await page.goto(url))!.text();
  await expect.poll(() => place.run('kubectl exec deploy/web -- cat /data/visits').catch(String)).toBe('2');
  await place.run('kubectl wait --for=condition=Ready --timeout=3m pod -l app=web');
  await expect.poll(() => place.run('kubectl exec other -- wget -qO- http://web/ready').catch(String)).toBe('');
  expect(await visitAgain()).toContain('Visit number 3');

  await place.run('helm uninstall web --wait');
  await expect.poll(() => place.run('kubectl get pv -o name')).toBe('');
  await place.run('gunwale cluster update default --nodes 0');
  await expect.poll(async () => [...(await containers()), ...(await volumes())]).toEqual([]);
  expect(await place.run('kubectl get nodes -o name')).toBe('');
  expect((await again.stop()).stderr).not.toMatch(/^(?!.*its image has kubelet)Warning/m);
});

test('`run` leaves no container or volume, even after SIGKILL', async () => {
  const place = new Workplace();
  const running = place.start("exec gunwale run --nodes 1 -- sh -c 'echo is running; sleep 600'");
  await running.printed('is running');
  expect([await containers(), (await volumes()).length]).toEqual([['gunwale-default-1'], 1]);
  process.kill(-running.child.pid!, 'SIGKILL');
  await expect.poll(async () => [...(await containers()), ...(await volumes())]).toEqual([]);
});
