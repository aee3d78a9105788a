import { expect, test, vi } from 'vitest';
import { GATEWAY_DEFINITIONS, gatewayDefinitions } from '../../../../src/apiserver/bootstrap/gateway-definitions.ts';
import {
  installDefinitions,
  installDefinitionsIfRoom,
  missingDefinitions,
} from '../../../../src/apiserver/bootstrap/gateway-install.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { BUNDLE_VERSION, GATEWAY_API_RELEASE, GATEWAY_GROUP } from '../../../../src/machinery/meta/gateway.ts';
import { NoSpaceError } from '../../../../src/protocol/storage/keyspace.ts';
import { type Answer, type TestApp, testApp } from '../../../support/app.ts';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const GRANTS = `referencegrants.${GATEWAY_GROUP}`;
const config = parseConfig(JSON.stringify({ tenant: { uid: 'a', name: 'a', replicas: [1] }, gatewayApi: true }));

const install = ({ keyspace }: TestApp): Promise<void> => installDefinitions(config, keyspace, new Date());
const read = async (app: TestApp, name: string): Promise<Answer['body']> =>
  (await app.call('GET', `${CRDS}/${name}`)).body;

function usersCopy(plural = 'referencegrants'): object {
  const schema = { openAPIV3Schema: { type: 'object' } };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: {
      name: `${plural}.${GATEWAY_GROUP}`,
      annotations: { 'api-approved.kubernetes.io': 'unapproved', [BUNDLE_VERSION]: 'v1.0.0' },
    },
    spec: {
      group: GATEWAY_GROUP,
      scope: 'Namespaced',
      names: { plural, kind: 'ReferenceGrant' },
      versions: [{ name: 'v1beta1', served: true, storage: true, schema }],
    },
  };
}

test('the table has the four CRDs of the pinned release, without descriptions', async () => {
  const definitions = await gatewayDefinitions();
  expect(definitions.map(({ metadata }) => [metadata.name, metadata.annotations?.[BUNDLE_VERSION]])).toEqual(
    GATEWAY_DEFINITIONS.map((name) => [name, GATEWAY_API_RELEASE]),
  );
  // GatewayClass has a field of this name.
  expect(new Set(JSON.stringify(definitions).match(/"description":./g))).toEqual(new Set(['"description":{']));
});

test("a user's copy is not overwritten, even if it is created meanwhile", async () => {
  const app = await testApp([]);
  const propose = app.keyspace.propose.bind(app.keyspace);
  vi.spyOn(app.keyspace, 'propose').mockImplementationOnce(async (batch) => {
    expect((await app.call('POST', CRDS, usersCopy())).status).toBe(201);
    return propose(batch);
  });
  await install(app);
  const versions = await Promise.all(GATEWAY_DEFINITIONS.map(async (name) => (await read(app, name)).metadata));
  expect(versions.map(({ annotations }) => annotations[BUNDLE_VERSION])).toEqual([
    ...Array(3).fill(GATEWAY_API_RELEASE),
    'v1.0.0',
  ]);
  expect((await missingDefinitions(config, app.keyspace, new Date())).operations).toEqual([]);
});

test('a server-side apply of another copy meets no conflict', async () => {
  const app = await testApp([]);
  await install(app);
  const type = { 'content-type': 'application/apply-patch+yaml' };
  const { status, body } = await app.call('PATCH', `${CRDS}/${GRANTS}?fieldManager=user`, usersCopy(), type);
  expect([status, body.metadata.annotations[BUNDLE_VERSION], body.spec.versions.length]).toEqual([200, 'v1.0.0', 1]);
});

test('a CRD whose kind another has taken is not established', async () => {
  const app = await testApp([]);
  await app.call('POST', CRDS, usersCopy('grants'));
  await install(app);
  expect((await read(app, GRANTS)).status.conditions).toContainEqual(
    expect.objectContaining({ type: 'Established', status: 'False', reason: 'NotAccepted' }),
  );
});

test('without the setting nothing is read or created', async () => {
  const { keyspace } = await testApp([]);
  const calls = [vi.spyOn(keyspace, 'list'), vi.spyOn(keyspace, 'propose')];
  await installDefinitions({ ...config, gatewayApi: false }, keyspace, new Date());
  expect(calls.map(({ mock }) => mock.calls.length)).toEqual([0, 0]);
});

test('only a lack of room is left to the resync, and it is logged', async () => {
  const { keyspace } = await testApp([]);
  using logged = vi.spyOn(console, 'error').mockReturnValue();
  vi.spyOn(keyspace, 'propose').mockRejectedValueOnce(new NoSpaceError('full')).mockRejectedValue(new Error('other'));
  await installDefinitionsIfRoom(config, keyspace, new Date());
  expect(logged.mock.calls).toEqual([[expect.stringContaining('creating the CRDs of Gateway API')]]);
  await expect(installDefinitionsIfRoom(config, keyspace, new Date())).rejects.toThrow('other');
});
