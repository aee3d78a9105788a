import { expect, test } from 'vitest';
import type { Config } from '../../../../src/apiserver/config/index.ts';
import { withInherited } from '../../../../src/management/settings/inherit.ts';
import { CLUSTERS, Management, manifest } from '../lifecycle/support.ts';

const connection = { server: 'https://hook.test/SECRET', authorization: 'Bearer SECRET', insecure: true };
const webhook = { connection, timeout: '1s', subjectAccessReviewVersion: 'v1', failurePolicy: 'Deny' };
const SOURCE = {
  admissionPlugins: { enable: ['AlwaysPullImages'], disable: ['LimitRanger'] },
  admission: { PodSecurity: { defaults: { enforce: 'baseline' }, exemptions: { usernames: ['SECRET'] } } },
  authentication: { anonymous: { enabled: false } },
  authorization: { authorizers: [{ type: 'Webhook', name: 'hook', webhook }] },
  staticTokens: 'SECRET,admin,',
  flags: { 'token-auth-file': 'SECRET' },
};

const m = await Management.start();
await m.create('source', { settings: SOURCE });
const configOf = async (name: string): Promise<Config> => (await m.deployment.find(name))!.config();

test('a clone keeps what its own settings do not name, and shows the result', async () => {
  await m.create('a', { from: 'source', settings: { admissionPlugins: { enable: ['LimitRanger'] } } });
  const admissionPlugins = { enable: ['AlwaysPullImages', 'LimitRanger'] };
  expect((await m.get('a')).status.settings.admissionPlugins).toEqual(admissionPlugins);
  await m.update('a', {
    settings: { authentication: { jwt: [] }, admission: { PodSecurity: { defaults: { warn: 'restricted' } } } },
  });
  await m.create('b', { from: 'a' });
  for (const name of ['a', 'b'])
    expect(await configOf(name)).toMatchObject({
      admissionPlugins: { ...admissionPlugins, disable: [] },
      authentication: SOURCE.authentication,
      admission: { PodSecurity: { defaults: { enforce: { level: 'baseline' }, warn: { level: 'restricted' } } } },
    });
  await m.change('PUT', `${CLUSTERS}/a`, manifest('a', { from: 'source' }, (await m.get('a')).metadata));
  const { settings } = (await m.get('a')).status;
  expect(settings.admissionPlugins).toEqual(SOURCE.admissionPlugins);
  expect(settings.admission.PodSecurity.defaults).toEqual({ enforce: 'baseline' });
});

test('the status hides what may be secret', async () => {
  await m.create('hidden', { from: 'source', settings: { ingress: 'private' } });
  const [clone, { status }] = [await m.get('hidden'), await m.get('source')];
  expect(JSON.stringify([clone, status])).not.toContain('SECRET');
  expect(status.settings.staticTokens).toBe('(hidden)');
  expect(clone.status.settings.ingress).toBe('private');
  expect(clone.status.settings.authorization.authorizers).toEqual([
    { type: 'Webhook', name: 'hook', webhook: '(hidden)' },
  ]);
});

test('a field that replaced the inherited one under an earlier release keeps its effect', async () => {
  await m.create('old', { from: 'source', settings: { admissionPlugins: { enable: ['NamespaceExists'] } } });
  const { settings } = (await m.get('old')).spec;
  await (await m.deployment.find('old'))!.updateSettings((stored) => ({ ...stored, settings }));
  const before = await configOf('old');
  await m.update('old', { settings: { eventTTLSeconds: 5 } });
  expect(await configOf('old')).toEqual({ ...before, eventTTLSeconds: 5 });
  expect((await m.get('old')).status.settings.admissionPlugins).toEqual({ enable: ['NamespaceExists'] });
});

test.each([
  ['featureGates', { AllBeta: true }, { AllAlpha: false }, { AllBeta: true, AllAlpha: false }],
  ['runtimeConfig', { 'api/all': false }, { 'api/ga': true }, { 'api/all': false, 'api/ga': true }],
  ['admissionPlugins', { enable: ['AlwaysDeny'] }, { disable: ['AlwaysDeny'] }, { disable: ['AlwaysDeny'] }],
  ['admissionPlugins', { disable: ['JobValidation', 'Priority'] }, {}, { disable: ['Priority'] }],
  ['admission', { a: { connection } }, { a: { connection: { server: 'b' } } }, { a: { connection: { server: 'b' } } }],
  [
    'authentication',
    { anonymous: { enabled: true, conditions: [{ path: '/a' }] } },
    { anonymous: {} },
    { anonymous: {} },
  ],
])('%s %j with %j', (field, inherited, own, merged) => {
  for (const value of [own, merged])
    expect(withInherited({ [field]: inherited }, { [field]: value }, '1.37')).toEqual({ [field]: merged });
});
