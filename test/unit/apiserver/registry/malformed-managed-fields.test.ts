import { expect, test } from 'vitest';
import { encodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { testApp } from '../../../support/app.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';

/** A ConfigMap in protobuf, whose only managed fields are this text. */
function configMap(fields: string, data: Record<string, string>): Buffer<ArrayBuffer> {
  const fieldsV1 = { ['x'.repeat(fields.length - '{"":{}}'.length)]: {} };
  const entry = { manager: 'sent', operation: 'Update', apiVersion: 'v1', fieldsType: 'FieldsV1', fieldsV1 } as const;
  const body = Buffer.from(
    encodeProtobuf({ metadata: { name: 'a', managedFields: [entry] }, data }, 'v1', 'ConfigMap'),
  );
  body.write(fields, body.indexOf(JSON.stringify(fieldsV1)));
  return body;
}

async function sender() {
  const app = await testApp();
  const headers = { 'content-type': 'application/vnd.kubernetes.protobuf' };
  return async (method: string, path: string, body: Buffer<ArrayBuffer>) => {
    const response = await app.fetch(new Request(`https://test${path}`, { method, headers, body }));
    return { status: response.status, body: await response.json() };
  };
}

test.each(['{"f:data":{}}{"more":1}', '{"f:data":{'])('managed fields %s are dropped', async (fields) => {
  const send = await sender();
  const first = { manager: 'first', fieldsV1: { 'f:data': { '.': {}, 'f:a': {} } } };
  expect(await send('POST', `${MAPS}?fieldManager=first`, configMap(fields, { a: '1' }))).toMatchObject({
    status: 201,
    body: { metadata: { managedFields: [first] } },
  });
  expect(await send('PUT', `${MAPS}/a?fieldManager=second`, configMap(fields, { a: '1', b: '2' }))).toMatchObject({
    status: 200,
    body: { metadata: { managedFields: [first, { manager: 'second' }] } },
  });
});

test.each([
  ['deep', '['.repeat(20_000)],
  ['dense', `[${'0,'.repeat(160_000)}0]`],
])('managed fields that are too %s are still refused', async (_, fields) => {
  const send = await sender();
  expect((await send('POST', MAPS, configMap(fields, {}))).status).toBe(400);
});
