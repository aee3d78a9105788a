import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { pipeTo } from '../../../src/egress/pipe-to.ts';

it('passes the response on', async () => {
  const client = new PassThrough();
  pipeTo(Readable.from(['a', 'b']), client);
  expect(await text(client)).toBe('ab');
});

it('ends the response if the client has left', () => {
  const source = new PassThrough();
  pipeTo(source, new PassThrough().destroy());
  expect(source.destroyed).toBe(true);
});
