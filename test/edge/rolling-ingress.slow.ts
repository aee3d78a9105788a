/** A private Ingress of a release, with that release's agent and link, while each part is upgraded. */
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { INGRESS_LINKS_PATH, type IngressLinks } from '../../src/machinery/meta/ingress.ts';
import { gunwale, startAgent } from '../support/agents.ts';
import { backend, createIngress, INGRESSES, sha256, startPod, urlsOf, Visitor } from '../support/ingress.ts';
import { RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { buildBundle } from './rig/bundle.ts';
import { startRig } from './rig/rig.ts';
import { switchObjects, versionsWith } from './rig/support/rolling.ts';
import { createCluster } from './rig/support/tenants.ts';

test.each([
  ['0.3.0', RELEASE_0_3_0],
  ['0.4.0', RELEASE_0_4_0],
])(
  'names, links and the agent of %s keep working, and a new link works on it',
  async (_, commit) => {
    await using resources = new AsyncDisposableStack();
    const options = {
      versions: await versionsWith(commit),
      isolates: 2,
      rtt: 2,
      ingressDomain: 'ingress.localhost',
    };
    const rig = resources.adopt(await startRig(options), (started) => started.stop());
    const [visitor, team] = [
      new Visitor(rig.ca),
      await createCluster(rig, 'team', { settings: { ingress: 'private' } }),
    ];
    const command = (await gunwale(rig, 'node', 'token', 'team', '--node=one')).stdout.trim().split(' ').slice(1);
    const agent = await startAgent(resources, command, undefined, releaseFolder(commit));
    await startPod(resources, team, { name: 'web', node: 'one' });
    const [first] = await createIngress(team, 'web', { defaultBackend: backend('web') });
    const setRules = (...rules: object[]) =>
      team.json(`${INGRESSES}/web`, { method: 'PATCH', body: { spec: { rules } } });
    await setRules({ host: new URL(first).hostname });
    // Release 0.3.0 gives this rule another name.
    if (commit === RELEASE_0_3_0) await expect.poll(() => urlsOf(team, 'web')).not.toEqual([first]);

    const linksFrom = async (isolate: number) =>
      (await team.json<IngressLinks>(INGRESS_LINKS_PATH, { isolate, body: { namespace: 'default', name: 'web' } }))
        .links;
    async function expectServed(link: string, isolate: number, method = 'PUT'): Promise<void> {
      const [url = '', token] = link.split('?');
      const headers = { cookie: `__Host-${token}`, 'x-edge-isolate': String(isolate) };
      const body = Buffer.alloc(50_000, 'x');
      await expect.poll(() => visitor.page(url, { headers })).toMatch(/^200/);
      const upload = await visitor.visit(url, { method, body, headers: { ...headers, 'content-length': '50000' } });
      expect(upload.json()).toMatchObject({ method, sha256: sha256(body) });
      await once(
        resources.adopt(visitor.webSocket(url, [], headers), (socket) => socket.terminate()),
        'open',
      );
    }

    const released = (await linksFrom(0))[0]!.url;
    await rig.switchVersion('worker-1', 'current');
    await Promise.all([expectServed(released, 0), expectServed(released, 1, 'GET')]);
    await switchObjects(rig, /\/tunnel\//, 'current');
    await Promise.all([expectServed(released, 0), expectServed(released, 1, 'GET')]);
    await agent.stop();
    await startAgent(resources, ['agent'], agent.dir);
    await Promise.all([expectServed(released, 0), expectServed(released, 1, 'GET')]);

    await setRules({ host: new URL(first).hostname }, { host: 'shop.example' });
    await expectServed((await linksFrom(1))[1]!.url, 0);
    await rig.redeploy({ bundle: await buildBundle() });
    await expectServed(released, 0);
  },
  400_000,
);
