/** The egress service is updated apart from the Worker. test/e2e/egress/proxy.scenario.ts has the releases before 0.2.0. */
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { listen } from '../e2e/cli/run.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { freePort } from '../support/ports.ts';
import { RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';

const host = '127.0.0.1';
const RELEASES = Object.entries({ '0.2.0': RELEASE_0_2_0, '0.3.0': RELEASE_0_3_0, '0.4.0': RELEASE_0_4_0 });

test.each(
  RELEASES.flatMap(([version, commit]) => [
    [`the current Worker calls through ${version}'s service`, CHECKOUT, releaseFolder(commit)],
    [`${version}'s Worker calls through the current service`, releaseFolder(commit), CHECKOUT],
  ]),
)('%s', async (_, worker, service) => {
  const { openEgress } = await import(join(service, 'src/egress/index.ts'));
  const { outboundOf } = await import(join(worker, 'src/apiserver/outbound/index.ts'));
  const peer = createServer((request, response) => request.pipe(response.writeHead(Number(request.url!.slice(1)))));
  onTestFinished(() => peer.close().closeAllConnections());
  const [peerPort, port] = [await listen(peer), await freePort()];
  const egress = await openEgress({ host, port }, 'key');
  onTestFinished(() => egress.close());
  const send = outboundOf({ EGRESS_URL: `http://${host}:${port}/`, EGRESS_KEY: 'key' });
  const call = (status: number): Promise<Response> =>
    send({ method: 'POST', url: `http://${host}:${peerPort}/${status}`, body: 'sent' });

  for (const status of [200, 502]) {
    const response = await call(status);
    expect([response.status, await response.text()]).toEqual([status, 'sent']);
  }
  peer.close().closeAllConnections();
  await expect(call(200)).rejects.toThrow();
  await expect(call(200)).rejects.toThrow('connection refused');
});
