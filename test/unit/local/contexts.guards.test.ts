/** Contexts in the user's kubeconfig: what is added, and that everything else stays. */
import {
  chmodSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { createProgram } from '../../../src/cli/program.ts';
import { readKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { throwawayOptions } from '../../../src/local/data/throwaway.ts';
import { dropContexts, refreshContexts } from '../../../src/local/kubeconfig/context-upkeep.ts';
import { addContext, checkContext, type NewContext } from '../../../src/local/kubeconfig/contexts.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import type { Tree } from '../../e2e/api.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const URL = 'https://127.0.0.1:6443';
const YAML = `# Mine.
apiVersion: v1
clusters:
- cluster:
    server: https://prod.test   # the real one
    certificate-authority: ../ca.pem
  name: prod
# People.
users:
- name: me
  user: {token: 'secret', future-field: 0644}

contexts:
- context:
    cluster: prod
    user: me
  name: prod
current-context: prod # careful
kind: Config
x-big: 12345678901234567890
`;
const VALUE = {
  clusters: [{ name: 'prod', cluster: { server: 'https://prod.test' } }],
  users: [{ name: 'me', user: { token: 'secret' } }],
  contexts: [{ name: 'prod', context: { cluster: 'prod', user: 'me' } }],
  'current-context': 'prod',
};

let home: string;
let said: string;
const at = (name: string): string => join(home, name);
const read = (name = 'config'): string => readFileSync(at(name), 'utf8');
const parsed = (name = 'config'): Tree => parseAllDocuments(read(name))[0]!.toJS();
const namesIn = (name = 'config'): string[] => (parsed(name).contexts ?? []).map((entry: Tree) => entry.name);
const write = (text: string | Buffer, name = 'config'): void => writeFileSync(at(name), text, { mode: 0o600 });
const list = (...names: string[]): unknown =>
  vi.stubEnv('KUBECONFIG', names.map((name) => name && at(name)).join(delimiter));
const contextOf = (cluster: string): NewContext => ({
  name: `gunwale-${cluster}`,
  mark: { cluster, url: URL, data: home },
});
const add = (cluster = 'shop', token = 'one', more: Partial<NewContext> = {}): Promise<boolean> =>
  addContext({ ...contextOf(cluster), ...more }, kubeconfig(`${URL}/clusters/${cluster}`, 'CA', { token }));
const remove = (...args: string[]): Promise<unknown> =>
  createProgram().parseAsync(['context', 'remove', ...args], { from: 'user' });

beforeEach(() => {
  [home, said] = [temporaryFolder(), ''];
  vi.stubEnv('HOME', home);
  list('config');
  const spies = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, 'write').mockImplementation((text) => {
      said += text;
      return true;
    }),
  );
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
    vi.unstubAllEnvs();
  });
});

describe('the text', () => {
  const utf16 = (): Buffer => Buffer.from(`\ufeff${YAML}`, 'utf16le');

  test.each<[string, string | Buffer]>([
    ['YAML with comments', YAML],
    ['indented lists', YAML.replace(/^(?=[- ])/gm, '    ')],
    ['an indented document', YAML.replace(/^(?=.)/gm, '  ')],
    ['a comment below an entry', YAML.replace('# People.', '  # - name: old')],
    ['a block scalar at the end of a list', YAML.replace('# People.', '  note: |\n    two\n    lines')],
    ['a dash on its own line', YAML.replace('- name: me', '- # me\n  name: me')],
    ['a flow list', YAML.replace(/users:\n.*\n.*\n/, 'users: [{name: me, user: {token: a}}] # flow\n')],
    ['an empty list', YAML.replace(/users:\n.*\n.*\n/, 'users: [] # none\n')],
    ['anchors', YAML.replace('- cluster:', '- cluster: &c').concat('x-copy: *c\n')],
    ['a quoted current context', YAML.replace('context: prod', 'context: "prod"')],
    ['no current context', YAML.replace('context: prod', 'context: ""')],
    ['several documents', `---\n${YAML}---\nclusters: []\n`],
    ['CRLF', YAML.replaceAll('\n', '\r\n')],
    ['CR', YAML.replaceAll('\n', '\r')],
    ['mixed line ends', YAML.replace(/(?<=prod)\n/g, '\r\n')],
    ['a byte order mark', `\ufeff${YAML}`],
    ['UTF-16LE', utf16()],
    ['UTF-16BE', utf16().swap16()],
    ['JSON', `${JSON.stringify(VALUE, null, 4)}\n`],
    ['JSON with tabs', `${JSON.stringify(VALUE, null, '\t')}\n`],
    ['JSON on one line', `${JSON.stringify(VALUE)}\n`],
  ])('of a file with %s is the same after an add, an update and a removal', async (_, text) => {
    write(text);
    for (const token of ['one', 'two']) {
      await add('shop', token);
      expect(readKubeconfig(at('config'))).toMatchObject({
        server: `${URL}/clusters/shop`,
        authority: 'CA',
        authorization: `Bearer ${token}`,
      });
    }
    await remove('gunwale-shop');
    expect(readFileSync(at('config')).toString('latin1')).toBe(Buffer.from(text).toString('latin1'));
    expect(readdirSync(home)).toEqual(['config']);
  });

  test.each([
    '',
    '# nothing yet',
    '---\n',
    '{}',
    'clusters: null\ncontexts:\nusers: ~ # none\ncurrent-context:\n',
    '{"clusters": null, "users": []}',
  ])('%j takes contexts, and gives them up in any order', async (text) => {
    write(text);
    for (const name of ['a', 'b', 'c']) await add(name);
    if (text.startsWith('{')) expect(JSON.parse(read()).users).toHaveLength(3);
    await remove('gunwale-a');
    expect(namesIn()).toEqual(['gunwale-b', 'gunwale-c']);
    await remove('gunwale-c', 'gunwale-b');
    expect(parsed()).toMatchObject({ clusters: [], users: [], contexts: [], 'current-context': '' });
  });

  test.each<[string, string | Buffer, string]>([
    ['broken YAML', 'users:\n- user:\n    token: SECRET: x\n', 'line 3'],
    ['a list of the wrong type', 'users: SECRET\n', 'users: Invalid type'],
    ['a repeated name', 'users:\n- name: a\n- name: a\n', 'two entries have the same name'],
    ['another kind', 'kind: Pod\n', 'its kind is not Config'],
    ['Latin-1', Buffer.from('# caf\xe9\n', 'latin1'), 'not valid for encoding utf-8'],
    ['an alias of a list', 'users: &all\n- name: a\nx-copy: *all\n', '"users" cannot be changed alone'],
  ])('with %s is refused and left as it is', async (_, text, cause) => {
    write(text);
    const error = await add().then(
      () => new Error('added'),
      (error: Error) => error,
    );
    expect(error.message).toContain(cause);
    expect(error.message).not.toContain('SECRET');
    expect([readFileSync(at('config')), readdirSync(home)]).toEqual([Buffer.from(text), ['config']]);
  });
});

describe('the file', () => {
  test('is ~/.kube/config without KUBECONFIG, and a new one is private', async () => {
    list('', '');
    await add();
    expect(parsed('.kube/config')).toMatchObject({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'gunwale-shop',
    });
    expect(statSync(at('.kube/config')).mode & 0o777).toBe(0o600);
  });

  test('keeps its mode and its link, and a warning says who can read it', async () => {
    write(YAML, 'real');
    chmodSync(at('real'), 0o664);
    symlinkSync('real', at('config'));
    await add();
    expect([lstatSync(at('config')).isSymbolicLink(), statSync(at('real')).mode & 0o777]).toEqual([true, 0o664]);
    expect(namesIn('real')).toEqual(['prod', 'gunwale-shop']);
    expect(said).toContain('other users may read');
  });

  test('is created behind a link that leads nowhere yet', async () => {
    symlinkSync('real', at('config'));
    await add();
    expect(namesIn('real')).toEqual(['gunwale-shop']);
  });

  test('is the first that exists, or else the last', async () => {
    list('a', '', 'b', 'a');
    await add('one');
    expect(readdirSync(home)).toEqual(['b']);
    write(YAML, 'c');
    symlinkSync('b', at('link'));
    list('a', 'b', 'link', 'c');
    await add('two');
    expect([namesIn('b'), read('c')]).toEqual([['gunwale-one', 'gunwale-two'], YAML]);
  });

  test('of an update is the one that has the context, while the first gets the current context', async () => {
    await add();
    write(YAML, 'first');
    list('first', 'config');
    await add('shop', 'two');
    expect(read('first')).toBe(YAML.replace('context: prod', 'context: gunwale-shop'));
    expect(parsed().users).toMatchObject([{ user: { token: 'two' } }]);
    await remove('gunwale-shop');
    expect([read('first'), parsed()['current-context'], namesIn()]).toEqual([YAML, '', []]);
  });

  test('is never one that Gunwale overwrites, or no regular file', async () => {
    for (const name of ['kubeconfig', 'operator.kubeconfig']) write(JSON.stringify(VALUE), name);
    list('kubeconfig');
    await expect(add()).rejects.toThrow('which Gunwale overwrites');
    list('.');
    await expect(add()).rejects.toThrow('no regular file');
    list('kubeconfig', 'config');
    expect([await add(), namesIn(), namesIn('kubeconfig')]).toEqual([false, ['gunwale-shop'], ['prod']]);
  });

  test('is not written while another program has its lock', async () => {
    write(YAML);
    write('', 'config.lock');
    const adding = add();
    expect(read()).toBe(YAML);
    write(`${YAML}# Written under the lock.\n`);
    rmSync(at('config.lock'));
    await adding;
    expect([namesIn(), read().endsWith('lock.\n')]).toEqual([['prod', 'gunwale-shop'], true]);
  });

  test('stays locked if the lock is never released', async () => {
    write('', 'config.lock');
    await expect(add()).rejects.toThrow(`delete ${at('config.lock')}`);
    expect(readdirSync(home)).toEqual(['config.lock']);
  });

  test('that cannot be replaced is left as it is, and the error says so', async () => {
    write(YAML);
    write('', `config.${process.pid}.new`);
    await expect(add()).rejects.toThrow(`The kubeconfig ${at('config')} cannot be replaced, so it is left as it is`);
    expect([read(), readdirSync(home)]).toEqual([YAML, ['config']]);
  });

  test('is not written by a check', () => {
    checkContext(contextOf('shop'));
    expect(existsSync(at('config'))).toBe(false);
  });
});

describe('an entry', () => {
  test.each(['cluster', 'user', 'context'])(
    "that is the user's own %s is never replaced, in any file",
    async (kind) => {
      const text = `${kind}s:\n- name: gunwale-shop\n`;
      write(YAML);
      write(text, 'second');
      list('config', 'second');
      await expect(add()).rejects.toThrow(`has a ${kind} "gunwale-shop" that Gunwale did not add`);
      expect([read(), read('second')]).toEqual([YAML, text]);
    },
  );

  test("that is the user's own is never removed", async () => {
    write(YAML);
    await add();
    await expect(remove('gunwale-shop', 'prod')).rejects.toThrow('Gunwale did not add the context "prod"');
    await expect(remove('shop')).rejects.toThrow('Did you mean gunwale-shop?');
    await remove('absent', '--ignore-not-found');
    expect(namesIn()).toEqual(['prod', 'gunwale-shop']);
  });

  test('of another deployment is replaced only if its data folder is gone', async () => {
    const data = temporaryFolder();
    await add('shop', 'one', { mark: { cluster: 'shop', url: URL, data } });
    await expect(add()).rejects.toThrow(`is for cluster shop of ${data}`);
    rmSync(data, { recursive: true });
    await add();
    await expect(add('team', 'one', { name: 'gunwale-shop' })).rejects.toThrow('is for cluster shop');
  });

  test('keeps its namespace in an update, and can be removed under a new name', async () => {
    await add();
    write(read().replace('    user: gunwale-shop\n', '$&    namespace: web\n'));
    await add('shop', 'two');
    expect(parsed().contexts[0].context.namespace).toBe('web');
    write(read().replace(/(?<=namespace: web\n {2}name: |current-context: )gunwale-shop/g, 'short'));
    await remove('short');
    expect(parsed()).toMatchObject({ clusters: [], users: [], contexts: [], 'current-context': '' });
  });

  test("stays while a context of the user's own needs it", async () => {
    write(YAML.replace('cluster: prod', 'cluster: gunwale-shop'));
    await add();
    await remove('gunwale-shop');
    expect([parsed().clusters.length, parsed().users.length]).toEqual([2, 1]);
    expect(said).toContain('because the context prod uses it');
  });
});

describe('the current context', () => {
  beforeEach(() => write(YAML));

  test('returns to the nearest earlier one that is left', async () => {
    for (const name of ['a', 'b', 'c', 'c']) await add(name);
    await remove('gunwale-a');
    expect(parsed()['current-context']).toBe('gunwale-c');
    await remove('gunwale-b', 'gunwale-c');
    expect(read()).toBe(YAML);
    expect(said).toContain('The current context is now prod.');
  });

  test('stays if the command itself reads that file', async () => {
    expect(await add('shop', 'one', { inUse: at('config') })).toBe(false);
    expect([parsed()['current-context'], namesIn()]).toEqual(['prod', ['prod', 'gunwale-shop']]);
  });

  test('is cleared when its cluster is deleted', async () => {
    await add();
    await dropContexts({ url: URL, data: home }, 'shop');
    expect(read()).toBe(YAML.replace('context: prod', 'context: ""'));
  });
});

describe('upkeep', () => {
  test("a deletion removes only that cluster's contexts", async () => {
    await add('shop');
    await add('team');
    await add('shop', 'one', { name: 'other-folder', mark: { cluster: 'shop', url: URL, data: temporaryFolder() } });
    await add('shop', 'one', { name: 'remote', mark: { cluster: 'shop', url: 'https://remote.test' } });
    await dropContexts({ url: URL, data: home }, 'shop');
    expect(namesIn()).toEqual(['gunwale-team', 'other-folder', 'remote']);
    await dropContexts({ url: 'https://remote.test' });
    expect(namesIn()).toEqual(['gunwale-team', 'other-folder']);
  });

  test("a start moves only its own folder's contexts to its address", async () => {
    await add('shop', 'one', { name: 'other', mark: { cluster: 'shop', url: URL, data: temporaryFolder() } });
    const exec = { args: ['credential', `--system=${URL}/clusters/system`, '--ca-data=b2xk'] };
    await addContext(contextOf('team'), kubeconfig('https://team.localhost:6443', 'CA', { exec }));
    await add();
    const url = 'https://127.0.0.1:7443';
    write(kubeconfig(url, 'new', { token: 'admin' }), 'server');
    await refreshContexts({ url, data: home }, at('server'));
    expect(parsed().clusters.map(({ cluster }: Tree) => cluster.server)).toEqual([
      `${URL}/clusters/shop`,
      'https://team.localhost:7443',
      `${url}/clusters/shop`,
    ]);
    expect(parsed().users[1].user.exec.args.slice(1)).toEqual([`--system=${url}/clusters/system`, '--ca-data=bmV3']);
    expect(readKubeconfig(at('config'))).toMatchObject({ authority: 'new', authorization: 'Bearer one' });
  });

  test('a broken file gets a warning only if it has a context of Gunwale', async () => {
    write('[');
    await dropContexts({ url: URL });
    expect(said).toBe('');
    write('[gunwale.dev/context');
    await dropContexts({ url: URL });
    expect(said).toMatch(/^Warning: .*cannot be read/);
  });
});

test('a throwaway cluster gets no context', () => {
  expect(() => throwawayOptions(['--add-context'], home)).toThrow('does not apply to a throwaway cluster');
});
