/**
 * Node.js 24 crashes when it describes a peer's chain that has a curve without a NIST name. These chains have ordinary
 * keys, so that a test fails by assertion if the chain is described.
 */
import { once } from 'node:events';
import { createServer as createPlainServer } from 'node:http';
import { createServer, get, type RequestOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { TLSSocket } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { EgressTarget } from '../../../src/apiserver/outbound/egress-protocol.ts';
import { EgressAgents } from '../../../src/egress/agents.ts';
import { startFront } from '../../../src/local/tls-proxy/front.ts';
import { authority } from '../../support/authority.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const ca = await authority('ca');
const pair = await ca.issue(['127.0.0.1']);

async function listen(): Promise<number> {
  const server = createServer(pair, (_, response) => response.end()).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

async function statusOf(options: RequestOptions): Promise<number> {
  const [response] = await once(get({ host: '127.0.0.1', agent: false, ...options }), 'response');
  return response.resume().statusCode;
}

test("the egress service does not describe a peer's chain", async () => {
  using described = vi.spyOn(TLSSocket.prototype, 'getPeerCertificate');
  const agent = new EgressAgents().secure({ authority: ca.certificate } as EgressTarget, '127.0.0.1');
  onTestFinished(() => agent.destroy());
  expect(await statusOf({ agent, port: await listen() })).toBe(200);
  expect(described).not.toHaveBeenCalled();
});

test("the TLS proxy does not describe a client's chain", async () => {
  const path = join(temporaryFolder(), 'worker.sock');
  const worker = createPlainServer((_, response) => response.end()).listen(path);
  const front = await startFront({ port: 0, host: '127.0.0.1', tls: pair, upstream: { path }, cfBlobHeader: 'x-cf' });
  onTestFinished(() => {
    front.close();
    worker.close();
  });
  using described = vi.spyOn(TLSSocket.prototype, 'getPeerCertificate');
  // A client that verified the proxy would describe its chain.
  expect(await statusOf({ port: front.port, rejectUnauthorized: false, ...pair })).toBe(200);
  expect(described).not.toHaveBeenCalled();
});

test("the command and the agent describe only a server's own certificate", async () => {
  const { getPeerCertificate } = TLSSocket.prototype;
  onTestFinished(() => void Object.assign(TLSSocket.prototype, { getPeerCertificate }));
  await import('../../../src/local/polyfills.ts');
  const checkServerIdentity = vi.fn(() => undefined);
  expect(await statusOf({ port: await listen(), ca: ca.certificate, checkServerIdentity })).toBe(200);
  expect(checkServerIdentity).toHaveBeenCalledWith(
    '127.0.0.1',
    expect.objectContaining({ subject: expect.anything() }),
  );
  expect(checkServerIdentity.mock.calls.flat()[1]).not.toHaveProperty('issuerCertificate');
});
