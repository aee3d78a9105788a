/** The flags with which a host's owner sets up its nodes. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hostsFile } from '../../../../src/cli/container-node/host-settings.ts';
import { HostIdentity } from '../../../../src/cli/host/identity.ts';
import { applySettings } from '../../../../src/cli/host/node-settings.ts';
import { givenNodeSettings } from '../../../../src/local/flags/nodes.ts';
import { parseOptions } from '../../../../src/local/options.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { issue } from '../../../support/tls.ts';
import { engines, stubEnvironment } from './support.ts';

const given = (...flags: string[]) => givenNodeSettings(parseOptions(flags));

test.for([
  ['--node-mount=.', 'must be HOST_PATH:NODE_PATH'],
  ['--node-mount=.:data', 'with an absolute NODE_PATH'],
  ['--node-mount=.:/data:z', 'must be HOST_PATH:NODE_PATH'],
  ['--node-mount=absent:/data', 'absent does not exist'],
  ['--node-mount=.:/data/../var/', '/var would hide files'],
  ['--node-mount=.:/proc/sys', '/proc/sys would hide files'],
  ['--node-registry=localhost:5000', 'must be URL or REGISTRY=URL'],
  ['--node-registry=..=http://mirror', 'is not the name of a registry'],
  ['--node-ca=absent.pem', 'cannot be read'],
  ['--node-ca=package.json', 'has no certificate'],
])('%s is refused', ([flag, message]) => {
  expect(() => given(flag!)).toThrow(message);
});

test("a registry's password is refused, and not repeated", () => {
  const parse = () => given('--node-registry=docker.io=https://me:secret@mirror');
  expect(parse).toThrow('takes no credentials');
  for (const url of [
    'https://me:secret@mirror',
    'https://secret@mirror',
    'me:secret@mirror',
    'https://mirror?a=secret',
  ])
    expect(() => given(`--node-registry=${url}`)).toThrow(/^(?!.*secret)invalid argument/);
});

test("a CA's key does not reach the nodes", async () => {
  const { cert, key } = await issue('CN=CA', { ca: true });
  const file = join(temporaryFolder({ file: key + cert }), 'file');
  expect(applySettings(given(`--node-ca=${file}`)).configuration.authorities.trim()).toBe(cert.trim());
});

test('a node gets the endpoints on loopback that its settings name, and no others', () => {
  engines({});
  stubEnvironment({ HTTPS_PROXY: '127.0.0.1:3128', http_proxy: 'http://localhost:3128', HTTP_PROXY: 'http://proxy' });
  const registries = ['http://registry.localhost:5000', 'docker.io=https://mirror/v2/hub/'];
  const { configuration } = applySettings(given(...registries.map((value) => `--node-registry=${value}`)));
  expect(configuration.forwards).toEqual([
    { host: '127.0.0.1', port: 3128 },
    { host: 'localhost', port: 5000 },
  ]);
  expect(configuration.registries[0]).toEqual({ name: 'registry.localhost:5000', url: 'http://localhost:5000' });
  expect(hostsFile(configuration.registries.slice(1))).toMatch(/^\[host."https:\/\/mirror\/v2\/hub"\].*path = true/s);
});

test('a folder that has gone since is not created again', () => {
  const folder = temporaryFolder({ file: '' });
  const settings = given(`--node-mount=${join(folder, 'file')}:/data/file:ro`);
  expect(applySettings(settings)).toMatchObject({
    writesToHost: false,
    configuration: { mounts: [{ path: '/data/file', isReadOnly: true }] },
  });
  rmSync(join(folder, 'file'));
  expect(() => applySettings(settings)).toThrow('does not exist');
});

test('a data folder keeps each setting until a start gives it again', () => {
  const folder = temporaryFolder();
  const start = (...flags: string[]) => new HostIdentity(folder, () => {}).rememberSettings(given(...flags));
  start('--node-image=team/node', '--node-registry=http://one', `--node-mount=${folder}:/data`);
  expect(start('--node-registry=http://two')).toEqual({
    'node-image': 'team/node',
    'node-registry': ['http://two'],
    'node-mount': [`${folder}:/data`],
  });
  start('--node-image=', '--node-mount=');
  expect(start()).toEqual({ 'node-registry': ['http://two'] });
});
