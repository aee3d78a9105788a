import { expect, it, vi } from 'vitest';
import { outboundOf } from '../../../../src/apiserver/outbound/index.ts';

const request = { url: 'https://hook.test/', method: 'GET', headers: {} };

it('names the limit that a rejected request exceeds', async () => {
  using _fetch = vi.spyOn(globalThis, 'fetch').mockImplementation(async () => new Response(null, { status: 400 }));
  const egress = outboundOf({ EGRESS_URL: 'https://egress.test/' });
  await expect(egress({ ...request, authority: 'x'.repeat(100_000) })).rejects.toThrow(/CA bundle.*allows 131072/);
  await expect(outboundOf({})({ ...request, url: request.url + 'x'.repeat(17_000) })).rejects.toThrow('allows 16384');
  await expect(egress({ ...request, authority: 'x'.repeat(90_000) })).rejects.toThrow('at its URL responded with 400');
});
