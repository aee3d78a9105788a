import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { decodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { Reader } from '../../../../src/machinery/codec/protobuf/wire.ts';
import { struct, version, type Widgets, widgets, widgetsPath } from './widgets.ts';

const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
const QUERY = '?fieldSelector=metadata.name%3Da';
let app: Widgets;

afterAll(() => vi.unstubAllGlobals());
beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  app = await widgets();
  await app.define(version('v1', struct({})));
  await app.create('v1', {});
  await app.call('POST', ROLES, { metadata: { name: 'a' } });
});

/** The length-delimited fields of a message, in order. */
function fieldsOf(bytes: Uint8Array): [number, Uint8Array][] {
  const fields: [number, Uint8Array][] = [];
  for (const reader = new Reader(bytes); !reader.done;) fields.push([reader.varint() >> 3, reader.bytes()]);
  return fields;
}

describe.each([
  ['v1', ROLES],
  ['v1beta1', ROLES],
  ['v1', widgetsPath('v1')],
  ['v1beta1', widgetsPath('v1')],
])('metadata of %s in protobuf at %s', (name, path) => {
  const kind = 'PartialObjectMetadata';
  const item = { metadata: { name: 'a' } };
  const request = (rest: string, as: string): Promise<Response> => {
    const accept = `application/vnd.kubernetes.protobuf;as=${as};g=meta.k8s.io;v=${name}`;
    return app.fetch(new Request(`https://test${path}${rest}`, { headers: { accept } }));
  };
  const expected = { groupVersion: `meta.k8s.io/${name}`, kind, object: item };

  it('is read', async () => {
    expect(decodeProtobuf(await (await request('/a', kind)).bytes())).toMatchObject(expected);
  });

  it('is listed, with the fields in the order of their numbers', async () => {
    const bytes = await (await request(QUERY, `${kind}List`)).bytes();
    const object = { items: [item], metadata: { resourceVersion: expect.stringMatching(/^\d+$/) } };
    expect(decodeProtobuf(bytes)).toMatchObject({ ...expected, kind: `${kind}List`, object });
    const list = new Map(fieldsOf(bytes.subarray(4))).get(2)!;
    expect(fieldsOf(list).map(([number]) => number)).toEqual([1, 2]);
  });

  it('is watched', async () => {
    const reader = (await request(`${QUERY}&watch=true`, kind)).body!.getReader();
    const { value: frame } = await reader.read();
    await reader.cancel();
    const event = new Map(fieldsOf(frame!.subarray(4)));
    expect(new TextDecoder().decode(event.get(1))).toBe('ADDED');
    expect(decodeProtobuf(fieldsOf(event.get(2)!)[0]![1])).toMatchObject(expected);
  });
});
