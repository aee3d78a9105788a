import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { BlockedError, Client } from '../../../src/cli/shared/client.ts';
import { issue } from '../../support/tls.ts';

const BODIES: Record<string, string> = {
  '/firewall': 'error code: 1020',
  '/limit': JSON.stringify({
    kind: 'Status',
    message: 'limit',
    details: { causes: [{ reason: 'SpendingLimit', message: 'limit' }] },
  }),
  '/outage': JSON.stringify({ kind: 'Status', message: 'no quorum' }),
};

test('a client tells what waiting cannot mend from other errors', async () => {
  const server = createServer(await issue('CN=localhost'), ({ url }, response) =>
    response.writeHead(503).end(BODIES[url!]),
  );
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = new Client({ server: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, insecure: true });
  const errors = await Promise.all(Object.keys(BODIES).map((path) => client.text('GET', path).catch((error) => error)));
  expect(errors.map((error) => [error.status, error instanceof BlockedError])).toEqual([
    [503, true],
    [503, true],
    [503, false],
  ]);
});
