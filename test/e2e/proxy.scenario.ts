import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Api, ownAddress } from './api.ts';

const TEXT = 'what the backend says '.repeat(500);
const name = `proxy-${process.pid}`;
let api: Api;
let namespace: string;
let backend: Server;

beforeAll(async () => {
  backend = createServer((request, response) => {
    const body = gzipSync(TEXT);
    const length = request.url === '/length' ? { 'content-length': body.length } : {};
    response.writeHead(200, { 'content-type': 'text/plain', 'content-encoding': 'gzip', ...length }).end(body);
  });
  await once(backend.listen(0, '0.0.0.0'), 'listening');
  const { port } = backend.address() as AddressInfo;
  api = new Api(process.env.KUBECONFIG!);
  namespace = await api.namespace(name);
  await api.post(`${namespace}/pods`, {
    metadata: { name: 'web' },
    spec: { containers: [{ name: 'web', image: 'web', ports: [{ containerPort: port }] }] },
  });
  await api.merge(`${namespace}/pods/web/status`, { status: { podIP: ownAddress, podIPs: [{ ip: ownAddress }] } });
});

afterAll(async () => {
  backend.close();
  await api.delete(namespace);
});

test.skipIf(ownAddress === undefined)(
  'what a backend compresses arrives as its headers say, by whatever method',
  async () => {
    for (const path of ['/length', '/chunks']) {
      for (const method of ['GET', 'POST', 'PUT'] as const) {
        const url = `${namespace}/pods/web/proxy${path}`;
        const { code, headers, body } = await api.send(method, url, { headers: { 'accept-encoding': 'gzip' } });
        expect([code, body.toString().slice(0, 300)]).toEqual([200, expect.anything()]);
        const encoding = headers['content-encoding'] ?? 'identity';
        expect((encoding === 'gzip' ? gunzipSync(body) : body).toString()).toBe(TEXT);
        if (headers['content-length'] !== undefined) expect(Number(headers['content-length'])).toBe(body.length);
      }
    }
  },
);
