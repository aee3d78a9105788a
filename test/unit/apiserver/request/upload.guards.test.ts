import { expect, test, vi } from 'vitest';
import { receiveBody } from '../../../../src/apiserver/request/upload.ts';

const LIMIT = 1_000;
const TOO_LARGE = { status: { code: 413 } };

function upload(bytes: number, headers: Record<string, string> = {}): { request: Request; pull: () => void } {
  const pull = vi.fn((controller?: ReadableStreamDefaultController) => {
    controller?.enqueue(new Uint8Array(bytes));
    controller?.close();
  });
  const init = { method: 'POST', headers, body: new ReadableStream({ pull }, { highWaterMark: 0 }), duplex: 'half' };
  return { request: new Request('https://test/', init), pull };
}

test('a body that declares too much is not read', async () => {
  const { request, pull } = upload(LIMIT + 1, { 'content-length': `${LIMIT + 1}` });
  await expect(receiveBody(request, LIMIT)).rejects.toMatchObject(TOO_LARGE);
  expect(pull).not.toHaveBeenCalled();
});

test('a body of unknown length is counted', async () => {
  expect(await receiveBody(upload(LIMIT).request, LIMIT)).toHaveLength(LIMIT);
  await expect(receiveBody(upload(LIMIT + 1).request, LIMIT)).rejects.toMatchObject(TOO_LARGE);
});
