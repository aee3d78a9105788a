import { expect, test, vi } from 'vitest';
import { expressionLimitError } from '../../../../src/apiserver/config/expression-limits.ts';
import { adminToken, CLUSTERS, Management } from './support.ts';

vi.mock('../../../../src/apiserver/config/expression-limits.ts', { spy: true });

const authentication = (repeats: number): object => ({
  jwt: [
    {
      issuer: { url: 'https://issuer.test', audiences: ['a'] },
      claimMappings: { username: { expression: 'claims.sub' } },
      claimValidationRules: [{ expression: `claims.sub.matches("${'a{1000}'.repeat(repeats)}")` }],
    },
  ],
});

test('a cluster stored with an expression beyond a limit can be used, changed, cloned and deleted', async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  const m = await Management.start();
  const spec = { settings: { ...adminToken('admin'), authentication: authentication(60) } };
  const status = async (name: string): Promise<number> =>
    (await m.call('GET', `/clusters/${name}/api/v1/namespaces`, undefined, 'admin')).status;
  await expect(m.create('new', spec)).rejects.toThrow('is too large');

  // As a release without the limit stored it.
  vi.mocked(expressionLimitError).mockReturnValue(undefined);
  await m.create('old', spec);
  vi.mocked(expressionLimitError).mockReset();
  expect(await status('old')).toBe(200);

  await expect(m.update('old', { settings: { authentication: authentication(61) } })).rejects.toThrow('is too large');
  await m.update('old', { settings: { eventTTLSeconds: 60 }, limits: { policySize: '8Mi' } });
  await m.create('copy', { from: 'old', settings: adminToken('admin') });
  expect(await status('copy')).toBe(200);
  await m.update('old', { suspended: true });
  expect(await status('old')).not.toBe(200);
  await m.update('old', { suspended: false });
  expect(await status('old')).toBe(200);
  await m.change('DELETE', `${CLUSTERS}/old`);
  expect((await m.call('GET', `${CLUSTERS}/old`)).status).toBe(404);
});
