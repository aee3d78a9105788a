import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../../../src/cli/shared/client.ts';
import { putCluster } from '../../../src/cli/shared/cluster-api.ts';
import { issue } from '../../support/tls.ts';

const ORDINARY_TIMEOUT_MS = 200;

test('a change of version still waits for its check after an ordinary write has timed out', async () => {
  const checked = Promise.withResolvers<void>();
  const server = createServer(await issue('CN=localhost'), (_, response) => {
    void checked.promise.then(() => response.end('{"kubernetesVersion":"1.36"}'));
  });
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new Client({ server: url, insecure: true }, ORDINARY_TIMEOUT_MS);

  const rollback = putCluster(client, {}, { from: '1.37', to: '1.36' });
  await once(server, 'request');
  await expect(putCluster(client, {})).rejects.toThrow('no response within 0.2 s');
  checked.resolve();
  expect(await rollback).toEqual({ kubernetesVersion: '1.36' });
});
