import { beforeEach, expect, test } from 'vitest';
import { CLUSTER_PATH } from '../../../../src/apiserver/tenants/management.ts';
import { authority } from '../../../support/authority.ts';
import { Management } from '../lifecycle/support.ts';

let m: Management;
beforeEach(async () => {
  m = await Management.start();
});

const deploy = (settings: object): Promise<void> => m.change('PUT', CLUSTER_PATH, { settings });

test("a deploy's settings reach the status of default", async () => {
  await deploy({});
  await deploy({ eventTTLSeconds: 7, staticTokens: 'secret,ann,' });
  const shown = (): Promise<object> => m.settle().then(async () => (await m.get('default')).status.settings);
  await expect.poll(shown, { timeout: 60_000 }).toEqual({ eventTTLSeconds: 7, staticTokens: '(hidden)' });
});

test('a client CA cannot become the CA of an unnamed front proxy, but a stored one blocks no other change', async () => {
  const clientCA = (await authority('shared')).certificate;
  const settings = { clientCA, authentication: { requestHeader: { clientCA } } };
  await expect(deploy(settings)).rejects.toThrow('--requestheader-allowed-names');
  await expect(m.update('system', { settings })).rejects.toThrow('--requestheader-allowed-names');
  await (await m.deployment.find('default'))!.updateSettings((stored) => ({ ...stored, settings }));
  await expect(deploy({ eventTTLSeconds: 8 })).resolves.toBeUndefined();
});
