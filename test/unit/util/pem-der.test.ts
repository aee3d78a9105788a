import { expect, it } from 'vitest';
import { decodeBundle, decodePem, firstDer } from '../../../src/util/pem-der.ts';
import { testApp } from '../../support/app.ts';

const block = (body: string, label = 'CERTIFICATE REQUEST'): string =>
  `-----BEGIN ${label}-----\n${body}-----END ${label}-----\n`;
/** Each line can be a header or continue one. */
const AMBIGUOUS = block(`${' a: b\n'.repeat(60)}!\n`);

it('decodes blocks, with and without headers', () => {
  const blocks = decodePem(`text\n${block('MAE\r\nA\r\n', 'A')}${block('!\n')}${block('a: b\nc: d\n\nMAEA\n', 'B')}`);
  expect(blocks.map(({ type, headers, rawData }) => [type, headers, [...new Uint8Array(rawData)]])).toEqual([
    ['A', 0, [0x30, 1, 0]],
    ['B', 2, [0x30, 1, 0]],
  ]);
});

it('accepts blocks without a newline between them only in settings', () => {
  const joined = block('MAEA\n').trim().repeat(2);
  expect([decodePem(joined).length, decodeBundle(joined).length]).toEqual([0, 2]);
});

it.each(['\n-----END ', '-----BEGIN A-----\n', ' ', '='])('skips megabytes of %j', (piece) => {
  expect(decodePem(`${block(`${piece.repeat(2_000_000 / piece.length)}!\n`)}${block('MAEA\n')}`)).toHaveLength(1);
});

it('does not pass on PEM within PEM', () => {
  expect(() => firstDer(block(`${btoa(AMBIGUOUS)}\n`))).toThrow('not a DER sequence');
});

it.each([AMBIGUOUS, block(`${btoa(AMBIGUOUS)}\n`)])('refuses a signing request with many headers (%#)', async (pem) => {
  const app = await testApp([]);
  const spec = { request: btoa(pem), signerName: 'kubernetes.io/kube-apiserver-client', usages: ['client auth'] };
  const path = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
  const { status, body } = await app.call('POST', path, { metadata: { name: 'a' }, spec });
  expect([status, body.details.causes[0].field]).toEqual([422, 'spec.request']);
});
