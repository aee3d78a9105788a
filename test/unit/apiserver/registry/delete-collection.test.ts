import { beforeEach, describe, expect, test } from 'vitest';
import { DELETE_CURSOR } from '../../../../src/apiserver/registry/delete/cursor.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import type { MemoryKeyspace } from '../../../support/memory-keyspace.ts';
import { beforeWriteOf, useTinyPages } from '../../../support/tiny-pages.ts';

const PATH = '/api/v1/namespaces/default/configmaps';
const NAMES = ['a', 'b', 'c', 'd', 'e', 'f'];

describe('a delete-collection of several pages', () => {
  let app: TestApp;
  const namesOf = (list: { items: KubeObject[] }) => list.items.map(({ metadata }) => metadata.name);
  const left = async () => namesOf((await app.call('GET', PATH)).body);
  const create = (name: string) => app.call('POST', PATH, { metadata: { name, labels: { name } } });
  const compact = () => (app.keyspace as MemoryKeyspace).compact();

  beforeEach(async () => {
    app = await testApp();
    for (const name of NAMES) await create(name);
    useTinyPages(app.keyspace);
  });

  test.each([
    'application/json',
    'application/yaml',
    'application/vnd.kubernetes.protobuf',
    'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1',
  ])('responds as a list did before, in %s', async (accept) => {
    const before = await app.call('GET', PATH, undefined, { accept });
    const { status, body } = await app.call('DELETE', PATH, undefined, { accept });
    expect([status, body]).toEqual([200, before.body]);
    expect(await left()).toEqual([]);
  });

  test('responds with a Table', async () => {
    const accept = 'application/json;as=Table;g=meta.k8s.io;v=v1';
    const { body } = await app.call('DELETE', PATH, undefined, { accept });
    expect(body.rows.map(({ cells }: { cells: string[] }) => cells[0])).toEqual(NAMES);
  });

  test('has deleted everything before the body is read', async () => {
    const response = await app.fetch(new Request(`https://test${PATH}`, { method: 'DELETE' }));
    expect(await left()).toEqual([]);
    await response.body!.cancel();
  });

  test('releases its memory when the client leaves during a write', async () => {
    const client = new AbortController();
    const reached = Promise.withResolvers<void>();
    beforeWriteOf(app.keyspace, '/b', () => new Promise(() => reached.resolve()));
    void app.fetch(new Request(`https://test${PATH}`, { method: 'DELETE', signal: client.signal }));
    await reached.promise;
    expect(isolateMemory.usage.reserved).toBeGreaterThan(0);
    client.abort();
    expect(isolateMemory.usage.reserved).toBe(0);
  });

  test('honors selector, limit, continue and dryRun', async () => {
    expect(namesOf((await app.call('DELETE', `${PATH}?dryRun=All`)).body)).toEqual(NAMES);
    const query = `${PATH}?labelSelector=name!%3Db&limit=2`;
    const { body } = await app.call('DELETE', query);
    expect(namesOf(body)).toEqual(['a', 'c']);
    await app.call('DELETE', `${query}&continue=${body.metadata.continue}`);
    expect(await left()).toEqual(['b', 'f']);
  });

  test('has the status of a rejection on a late page', async () => {
    const root = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic';
    const metadata = { name: 'keep' };
    const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['DELETE'], resources: ['configmaps'] }];
    const validations = [{ expression: 'oldObject.metadata.name != "e"', reason: 'Forbidden' }];
    await app.call('POST', `${root}ies`, { metadata, spec: { matchConstraints: { resourceRules }, validations } });
    await app.call('POST', `${root}ybindings`, { metadata, spec: { policyName: 'keep', validationActions: ['Deny'] } });
    expect(await app.call('DELETE', PATH)).toMatchObject({ status: 403, body: { reason: 'Forbidden' } });
    expect(await left()).toEqual(['e', 'f']);
  });

  test('keeps to its revision while others write', async () => {
    beforeWriteOf(app.keyspace, '/b', () =>
      Promise.all([
        create('z'),
        app.call('DELETE', `${PATH}/e`),
        app.call('PUT', `${PATH}/f`, { metadata: { name: 'f' } }),
      ]),
    );
    expect(namesOf((await app.call('DELETE', PATH)).body)).toEqual(NAMES);
    expect(await left()).toEqual(['z']);
  });

  test.each(['/b', '/f'])('finishes and says so if its revision is compacted at %s', async (key) => {
    beforeWriteOf(app.keyspace, key, () => create('z').then(compact));
    const { status, body } = await app.call('DELETE', PATH);
    expect([status, body.message]).toEqual([410, expect.stringContaining('were deleted')]);
    expect(await left()).toEqual(['z']);
  });

  test('deletes nothing with an expired continue token', async () => {
    const { body } = await app.call('DELETE', `${PATH}?limit=1`);
    compact();
    expect((await app.call('DELETE', `${PATH}?continue=${body.metadata.continue}`)).status).toBe(410);
    expect(await left()).toEqual(NAMES.slice(1));
  });

  test("ignores the control loops' cursor from a client", async () => {
    expect(namesOf((await app.call('DELETE', PATH, undefined, { [DELETE_CURSOR]: '' })).body)).toEqual(NAMES);
  });
});
