import { expect, test, vi } from 'vitest';
import { SPEC, secretOf, startManagement, statusWith, tokenOf } from './support.ts';

const SECRET = '/clusters/system/api/v1/namespaces/default/secrets/shop-kubeconfig';
const LABEL = 'argocd.argoproj.io/secret-type';

test("a Secret in Argo CD's format survives Argo CD's edits, and ends with the format", async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  const m = await startManagement();
  await m.update('system', { settings: { staticTokens: 'editor,editor,' } });
  await m.grant('editor', 'patch');
  await m.create('shop', SPEC);
  await expect(m.update('shop', { kubeconfigSecret: { format: 'argocd' } }, 'editor')).rejects.toThrow(
    'clusters/kubeconfig',
  );
  await expect(m.update('shop', { kubeconfigSecret: { format: 'other' } })).rejects.toThrow('"kubeconfig", "argocd"');
  await m.update('shop', { kubeconfigSecret: { format: 'argocd' } });
  const { data } = await secretOf(m, 'shop');
  const { bearerToken } = JSON.parse(atob(data.config));
  expect([atob(data.name), atob(data.server)]).toEqual(['shop', (await m.get('shop')).status.url]);
  expect([await tokenOf(m, 'shop'), await statusWith(m, 'shop', bearerToken)]).toEqual([bearerToken, 200]);

  await m.change('PATCH', SECRET, { metadata: { labels: null }, data: { value: null, project: btoa('web') } });
  expect(await secretOf(m, 'shop')).toMatchObject({
    metadata: { labels: { [LABEL]: 'cluster' } },
    data: { ...data, project: btoa('web') },
  });

  await m.update('shop', { kubeconfigSecret: { format: null } });
  const plain = await secretOf(m, 'shop');
  expect([Object.keys(plain.data), plain.metadata.labels[LABEL], await statusWith(m, 'shop', bearerToken)]).toEqual([
    ['value'],
    undefined,
    401,
  ]);
});
