import { expect, test } from 'vitest';
import { answeredHeaders, forwardedHeaders } from '../../../../src/apiserver/proxy/headers.ts';
import type { ClientRequest } from '../../../../src/apiserver/request/client-request.ts';

/** Cloudflare replaces the header with its own, and passes the client's beside it. */
function fromEdge(clientAcceptEncoding: string): ClientRequest {
  const request = new Request('https://test/', { headers: { 'accept-encoding': 'br, gzip' } });
  return Object.assign(request, { cf: { colo: 'FRA', clientAcceptEncoding } }) as unknown as ClientRequest;
}

test("a backend gets the client's encodings, and not Cloudflare's", () => {
  const sent = ['gzip', ''].map((accepted) => forwardedHeaders(fromEdge(accepted))['accept-encoding']);
  expect(sent).toEqual(['gzip', undefined]);
});

test('a response keeps its encoding only for a client that accepts it', () => {
  const backend = new Headers({ 'content-encoding': 'br' });
  const kept = ['br', 'gzip'].map((accepted) => answeredHeaders(backend, fromEdge(accepted)).get('content-encoding'));
  expect(kept).toEqual(['br', null]);
});
