import { once } from 'node:events';
import { connect, constants } from 'node:http2';
import { expect, onTestFinished, test } from 'vitest';
import { startLocalCluster } from '../support/local-cluster.ts';
import { connectionOf } from './api.ts';

test('--http2-max-streams-per-connection is announced, and --goaway-chance fails no request', async () => {
  const cluster = await startLocalCluster(['--http2-max-streams-per-connection=7', '--goaway-chance=0.02']);
  onTestFinished(async () => {
    await cluster.stop();
    cluster.remove();
  });
  const { server, tls } = connectionOf(cluster.run().kubeconfig);
  const session = connect(server, tls as object);
  const [settings] = await once(session, 'remoteSettings');
  expect(settings.maxConcurrentStreams).toBe(7);

  const goAways: number[] = [];
  session.on('goaway', (code) => goAways.push(code));
  // The chance of no GOAWAY in so many requests is 2e-9.
  for (let i = 0; i < 1000 && goAways.length === 0; i++) {
    const stream = session.request({ ':path': '/version' }).resume();
    const [[headers]] = await Promise.all([once(stream, 'response'), once(stream, 'close')]);
    expect(headers[':status']).toBe(200);
  }
  expect(goAways[0]).toBe(constants.NGHTTP2_NO_ERROR);
});
