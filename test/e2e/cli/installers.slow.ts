/** The tarball as a project's dependency, under each package manager and Node.js. Needs the npm registry. */

import { existsSync, globSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NODE_PACKAGE } from '../../../src/local/platform/system.mjs';
import { projectFile } from '../../../src/local/project.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { copyCheckout, PATH } from './checkout.ts';
import { npm } from './installation.ts';
import { launch, outputOf } from './run.ts';

const MAX_MEGABYTES = 280;
const VERSIONS = [20, 22, 24, 26];
const tools = mkdtempSync(join(tmpdir(), 'gunwale-'));
const tarball = join(tools, 'gunwale.tgz');
let registry: string;

const PROGRAM = `
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { startCluster } from 'gunwale/testing';
const cluster = await startCluster({ simulatedNodes: 1 });
const { kubeconfig, url } = await cluster.clone();
const nodes = execFileSync(process.env.KUBECTL, ['get', 'nodes', '-oname', '--cache-dir=cache', '--kubeconfig', kubeconfig]);
const socket = connect({ host: '127.0.0.1', port: new URL(url).port, rejectUnauthorized: false, ALPNProtocols: ['h2', 'http/1.1'] });
await once(socket, 'secureConnect');
console.log(parseInt(process.versions.node), socket.alpnProtocol, String(nodes));
socket.destroy();
await cluster.stop();`;

/** pnpm fails unless it is told whether to run each install script. */
const PNPM_ADD = 'pnpm add --allow-build=!esbuild,!gunwale,!workerd';

const SCRIPTS = {
  library: 'node program.mjs',
  command: 'gunwale run -- kubectl get namespaces',
  bundle: 'gunwale deploy --dry-run',
};

beforeAll(async () => {
  copyCheckout(join(tools, 'checkout'));
  const packed = (await npm(join(tools, 'checkout'), 'pack', '--silent')).trim();
  renameSync(join(tools, 'checkout', packed), tarball);
  writeFileSync(join(tools, 'package.json'), '{}');
  await npm(tools, 'install', 'pnpm@12', '@yarnpkg/cli-dist@4');
  for (const version of VERSIONS) await npm(tools, 'install', `--prefix=${version}`, `${NODE_PACKAGE.name}@${version}`);
  registry = (await npm(tools, 'config', 'get', 'registry')).trim();
});

afterAll(() => rmSync(tools, { recursive: true, force: true }));

describe.each(VERSIONS)('Node.js %i', (version) => {
  test.each(['npm install', 'npm install --ignore-scripts', PNPM_ADD, 'yarn add'])('%s', async (install) => {
    const project = temporaryFolder();
    const env = {
      ...process.env,
      PATH: [join(tools, `${version}/node_modules/.bin`), join(tools, 'node_modules/.bin'), PATH].join(delimiter),
      XDG_CACHE_HOME: join(project, 'cache'),
      XDG_DATA_HOME: tools,
      YARN_GLOBAL_FOLDER: join(tools, 'yarn'),
      YARN_NPM_REGISTRY_SERVER: registry,
      YARN_ENABLE_TELEMETRY: 'false',
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false',
    };
    const [manager, ...args] = install.split(' ');
    const online = (...words: string[]) => launch(words, project, env);
    const offline = (script: string) => online('sh', projectFile('test/runner/network.sh'), manager!, 'run', script);
    writeFileSync(join(project, 'package.json'), JSON.stringify({ name: 'project', scripts: SCRIPTS }));
    writeFileSync(join(project, 'program.mjs'), PROGRAM);
    await outputOf(online(manager!, ...args, `gunwale@file:${tarball}`));

    const hasPrivateNode = version < 24 && install === 'npm install';
    const protocol = version >= 24 || hasPrivateNode ? 'h2' : 'http/1.1';
    expect(await outputOf(offline('library'))).toContain(`${version} ${protocol} node/simulated-`);
    expect(await outputOf(offline('command'))).toContain('kube-system');
    expect(existsSync(join(project, 'node_modules/.bin/node'))).toBe(false);
    if (manager === 'npm' && !hasPrivateNode) {
      const megabytes = Number.parseInt(await outputOf(online('du', '-sm', 'node_modules')), 10);
      console.log(`${install} on Node.js ${version}: ${megabytes} MB`);
      expect(megabytes).toBeLessThanOrEqual(MAX_MEGABYTES);
    }

    const downloads = version === 20 && !hasPrivateNode;
    expect(await outputOf(downloads ? online(manager!, 'run', 'bundle') : offline('bundle'))).toContain(
      'nothing was uploaded',
    );
    expect(globSync('cache/gunwale/node-*/*', { cwd: project })).toHaveLength(downloads ? 1 : 0);
  });
});

test('a clone runs `npx wrangler` on Node.js 20', async () => {
  const clone = temporaryFolder();
  copyCheckout(clone);
  rmSync(join(clone, 'node_modules'));
  const env = { ...process.env, PATH: [join(tools, '20/node_modules/.bin'), PATH].join(delimiter) };
  await outputOf(launch(['npm', 'ci'], clone, env));
  const wrangler = launch(['sh', projectFile('test/runner/network.sh'), 'npx', 'wrangler', '--version'], clone, env);
  expect(await outputOf(wrangler)).toMatch(/^4\.\d+/m);
  const running = await outputOf(launch(['npx', 'node', '--print', 'process.execPath'], clone, env));
  expect(running, 'a path that `npm ci` keeps').toContain(join(clone, 'build'));
});

test('without install scripts, gunwale/testing fetches a newer Node.js below 20.18', async () => {
  const project = temporaryFolder({ 'package.json': '{}', 'program.mjs': PROGRAM });
  await npm(project, 'install', '--ignore-scripts', tarball, `${NODE_PACKAGE.name}@20.17`);
  const env = {
    ...process.env,
    PATH: [join(project, 'node_modules/.bin'), PATH].join(delimiter),
    XDG_CACHE_HOME: join(project, 'cache'),
    // The server runs without a network, and npm has Node.js 24 in its cache by now.
    npm_config_offline: 'true',
    npm_config_cache: (await npm(tools, 'config', 'get', 'cache')).trim(),
    npm_config_registry: registry,
  };
  const program = launch(['sh', projectFile('test/runner/network.sh'), 'node', 'program.mjs'], project, env);
  expect(await outputOf(program)).toContain('20 h2 node/simulated-');
  expect(globSync('cache/gunwale/node-*/*', { cwd: project })).toHaveLength(1);
});
