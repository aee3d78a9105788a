import { expect, test } from 'vitest';
import { OWNER_ANNOTATION } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { CLUSTERS, type Management } from '../support.ts';
import { RBAC, withOwners } from './support.ts';

const PROD = `${CLUSTERS}/prod`;

/** Ann's request, whose body arrives only after `meanwhile`. */
async function slowly(m: Management, method: string, path: string, text: string, meanwhile: () => Promise<void>) {
  const body = new ReadableStream(
    {
      async pull(controller) {
        await meanwhile();
        controller.enqueue(new TextEncoder().encode(text));
        controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  const init = { method, body, duplex: 'half', headers: { authorization: 'Bearer ann' } };
  return (await m.deployment.fetch(new Request(`https://test${path}`, init))).status;
}

const ENDINGS: [string, (m: Management) => Promise<void>][] = [
  ['a transfer', (m) => m.change('PATCH', PROD, { metadata: { annotations: { [OWNER_ANNOTATION]: 'bob' } } })],
  ['the removal of a binding', (m) => m.change('DELETE', `${RBAC}/clusterrolebindings/ann-create`)],
];

test.each(ENDINGS)('a request whose body arrives after %s issues no credential', async (_, end) => {
  const m = await withOwners();
  await m.create('prod', {}, 'ann');
  expect(await slowly(m, 'POST', `${PROD}/kubeconfig`, '{}', async () => undefined)).toBe(201);
  expect(await slowly(m, 'POST', `${PROD}/kubeconfig`, '{}', () => end(m))).toBe(403);
  expect((await m.call('GET', `${PROD}/credentials`)).body.items).toHaveLength(1);
});

test.each(ENDINGS)('the last part of a snapshot that arrives after %s starts no restore', async (_, end) => {
  const m = await withOwners();
  await m.create('prod', {}, 'ann');
  const file = await (await m.fetch('GET', `${PROD}/snapshot`, undefined, 'ann')).text();
  const { id } = (await m.call('POST', `${PROD}/restore`, undefined, 'ann')).body;
  expect(await slowly(m, 'PUT', `${PROD}/restore?id=${id}&part=0`, file, () => end(m))).toBe(403);
  expect((await m.call('GET', `${PROD}/restore?id=${id}`)).body).toMatchObject({ phase: 'Uploading', parts: 0 });
});
