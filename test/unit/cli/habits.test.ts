/** What holds for every command, also for one that is added later: output formats, suggestions and short help. */
import { globSync, readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createProgram } from '../../../src/cli/program.ts';
import { printAs } from '../../../src/cli/shared/output.ts';
import { standaloneProgram } from '../../../src/cli/standalone-program.ts';
import { pathOf } from '../../../src/cli/suggestions.ts';
import { egress } from '../../../src/local/commands/egress.ts';
import { parseFlags } from '../../../src/local/flags/parse.ts';
import { acceptingRelease } from '../../../src/local/flags/release-check.ts';
import { flagTable } from '../../../src/local/flags/table.ts';
import { parseOptions } from '../../../src/local/options.ts';
import { projectFile } from '../../../src/local/project.ts';
import { closest } from '../../../src/local/suggest.ts';
import { flagsOf } from '../../../src/testing/server/flags.ts';

const treeOf = (command: Command): Command[] => [command, ...command.commands.flatMap(treeOf)];
const visibleIn = (command: Command): Command[] => [
  command,
  ...command
    .createHelp()
    .visibleCommands(command)
    .filter((child) => child.parent)
    .flatMap(visibleIn),
];
const wordsOf = (command: Command): string[] => pathOf(command).split(' ').slice(1);
const COMMANDS = visibleIn(createProgram());
const mistyped = (word: string): string => word + word.at(-1);

/** What a command line prints that ends before its command does any work. */
async function printed(args: string[], program = createProgram()): Promise<string> {
  let text = '';
  const write = (part: string): void => {
    text += part;
  };
  for (const command of treeOf(program))
    command.exitOverride().configureOutput({ writeOut: write, writeErr: write, getOutHelpWidth: () => 80 });
  await program.parseAsync(args, { from: 'user' }).catch((error: Error) => {
    if (error.name !== 'CommanderError') write(error.message);
  });
  return text;
}

describe('-o', () => {
  test('every command that prints JSON also prints YAML', () => {
    const options = COMMANDS.flatMap(({ options }) => options).filter(
      ({ long, short, argChoices }) =>
        long === '--output' || long === '--json' || short === '-o' || argChoices?.includes('json'),
    );
    expect(options.length).toBeGreaterThan(15);
    for (const { flags, argChoices } of options)
      expect([flags, argChoices]).toEqual(['-o, --output <format>', ['json', 'yaml']]);
  });

  test('no command tells the formats apart by itself', () => {
    const files = globSync(projectFile('src/cli/**/*.ts'));
    expect(files.length).toBeGreaterThan(100);
    expect(files.filter((file) => /output [!=]== '(?:json|yaml)'/.test(readFileSync(file, 'utf8')))).toEqual([]);
  });

  test("the YAML has kubectl's order, indentation and quotes, and the data of the JSON", () => {
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    onTestFinished(() => write.mockRestore());
    printAs('yaml', {
      kind: 'List',
      items: [{ version: '1.36', on: 'no', at: new Date(0), gone: undefined }],
      empty: [],
    });
    expect(write.mock.calls).toEqual([
      ['empty: []\nitems:\n- at: "1970-01-01T00:00:00.000Z"\n  "on": "no"\n  version: "1.36"\nkind: List\n'],
    ]);
  });
});

describe('a suggestion follows', () => {
  test('each mistyped command', async () => {
    for (const command of COMMANDS.slice(1))
      expect(await printed([...wordsOf(command.parent!), mistyped(command.name())])).toContain(
        `Did you mean ${command.name()}?`,
      );
  });

  test('a mistyped option of each command, and each mistyped choice', async () => {
    for (const command of COMMANDS.filter(({ commands }) => commands.length === 0)) {
      const options = command.options.filter(({ long, hidden }) => long !== '--help-all' && !hidden);
      const required = options.filter(({ mandatory }) => mandatory).map(({ long }) => `${long}=1`);
      const line = [...wordsOf(command), ...required];
      for (const { long } of options.slice(-1))
        expect(await printed([...line, `${mistyped(long!)}=secret`])).toBe(
          `gunwale: unknown option '${mistyped(long!)}'. Did you mean ${long}?\n`,
        );
      for (const { long, argChoices: [choice] = [] } of options)
        if (choice) expect(await printed([...line, long!, mistyped(choice)])).toContain(`Did you mean ${choice}?`);
    }
  });

  test('a stray argument is counted, and not printed', async () => {
    expect(await printed(['agent', '--server=https://a.test', '--token=', 'secret'])).toBe(
      "gunwale: too many arguments for 'agent'. Expected 0 arguments but got 1.\n",
    );
  });

  test('a stray argument of egress, which may be its key, is not printed', async () => {
    for (const arg of ['secret', 'EGRESS_KEY=secret', 'https://user:secret@a.test'])
      await expect(egress(['--key-file=', arg])).rejects.toThrow(/^(?!.*secret)This command takes only flags/s);
  });

  test('a key of egress that begins with a dash is not printed', async () => {
    const key = `-${'secret'.repeat(6)}`;
    for (const flag of ['--key-file', '--key-file='])
      await expect(egress([flag, key])).rejects.toThrow(/^(?!.*secret)An unknown argument begins with/s);
    await expect(egress([`--key-file=${key}`])).rejects.toThrow(/^(?!.*secret)The egress key file cannot be read/s);
  });

  test('an option and its value in one argument, and the value is not printed', async () => {
    expect(await printed(['agent', '--server=https://a.test', '--token secret'])).toBe(
      "gunwale: unknown option '--token …'. Did you mean --token?\n",
    );
    expect(await printed(['agent --token secret'])).toBe("gunwale: unknown command 'agent …'.\n");
    for (const arg of ['agent --token sec@ret', 'agent --token=sec@ret', 'token=sec@ret', 'https://a.test/?t=sec@ret'])
      expect(await printed([arg])).toBe("gunwale: unknown command '…'.\n");
    await expect(egress(['--key-file secret'])).rejects.toThrow(
      'Unknown argument --key-file …. Did you mean --key-file?',
    );
  });

  test('each mistyped flag of the server', () => {
    for (const name of [...flagTable.keys()].filter(({ length }) => length > 1))
      expect(() => parseFlags([`--${name[0]}${name}=secret`])).toThrow(
        new RegExp(`^(?!.*secret).*Did you mean --${name}\\?$`),
      );
    expect(() => parseFlags(['--node-registry https://user:secret@r.test'])).toThrow(
      /^Unknown argument --node-registry …: .* Did you mean --node-registry\?$/,
    );
  });

  test.each([
    ['create cluster', '"gunwale cluster create"'],
    ['delete clusters', '"gunwale cluster delete"'],
    ['help deplyo', 'deploy'],
    ['clustr create --help', 'cluster'],
    ['completion zhs', 'zsh'],
    ['start -port 1', '--port'],
    ['start --simulated', '--simulated-nodes or --simulated-metrics'],
    ['run --simulatedNodes=3 -- true', '--simulated-nodes'],
    ['dev --prot=1', '--port'],
    ['egress --key-fiel=a', '--key-file'],
    ['replicas lsit', 'list'],
    ['doctor --only=wacth', 'watch'],
    ['cluster create a --ingress=privat', 'private'],
    ['cluster create a --shard=event', 'events'],
    ['deploy --locations=weur,wnma', 'wnam'],
  ])('gunwale %s', async (line, meant) => {
    expect(await printed(line.split(' '))).toContain(`Did you mean ${meant}?`);
  });

  test.each([
    ['--offline=ture', 'true'],
    ['--shard=lease', 'leases'],
    ['--authorization-mode=Node,rbac', 'RBAC'],
    ['--control-loops=namspace', 'namespace'],
    ['--feature-gates=SidecarContainer=true', 'SidecarContainers'],
    ['--enable-admission-plugins=AlwaysPullImage', 'AlwaysPullImages'],
    ['--tls-cipher-suites=TLS_AES_128_GCM_SHA265', 'TLS_AES_128_GCM_SHA256'],
  ])('the value of %s', (flag, meant) => {
    expect(() => acceptingRelease(parseOptions([flag]))).toThrow(new RegExp(`[^.]\\. Did you mean ${meant}\\?$`));
  });

  test('an option of gunwale/testing', () => {
    expect(() => flagsOf({ simulatedNode: 3 })).toThrow('Did you mean simulatedNodes?');
  });

  test.each(['', 'x', 'no', 'banana'])('no word as far off as "%s"', (word) => {
    expect(closest(word, ['nodes', 'port', 'data', 'v'])).toEqual([]);
  });
});

describe('--help', () => {
  test.each(COMMANDS.map((command) => [pathOf(command), command] as const))(
    'of %s fits a screen',
    async (_, command) => {
      const lines = (await printed([...wordsOf(command), '--help'])).trimEnd().split('\n');
      expect(lines[0]).toMatch(/^usage: /i);
      expect(lines.reduce((rows, line) => rows + Math.max(1, Math.ceil(line.length / 80)), 0)).toBeLessThanOrEqual(40);
    },
  );

  test.each(['start', 'run', 'deploy', 'cluster create', 'cluster update'])(
    'of %s points to all flags',
    async (name) => {
      const [short, all] = [
        await printed([...name.split(' '), '-h']),
        await printed([...name.split(' '), '--help-all']),
      ];
      expect(short).toContain(`"gunwale ${name} --help-all"`);
      expect(short.split('\n').filter((line) => line.length > 80)).toEqual([]);
      expect([short, all].map((text) => text.includes('--audit-policy-file'))).toEqual([false, true]);
      expect(short.match(/(?<=^ {2})--[\w-]+/gm)!.filter((flag) => !all.includes(`  ${flag} `))).toEqual([]);
    },
  );

  test('of a group names all its commands', async () => {
    for (const { parent, name } of COMMANDS.slice(1).map((command) => ({
      parent: command.parent!,
      name: command.name(),
    })))
      expect((await printed([...wordsOf(parent), '--help'])).split(/[\s,]+/)).toContain(name);
  });

  test('of the standalone client lacks what the client lacks', async () => {
    const text = await printed(['--help'], standaloneProgram());
    expect(text).toContain('  context  ');
    expect(text).not.toMatch(/Run on this machine|^ {2}deploy/m);
  });
});
