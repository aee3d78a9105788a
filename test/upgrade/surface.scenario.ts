/** What docs/contributing.md calls public, as lines of text. Today's code must have every line of each release. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { build, type Plugin } from 'esbuild';
import { describe, expect, test } from 'vitest';
import { experimental_readRawConfig } from 'wrangler';
import { parse } from 'yaml';
import type { Flag } from '../../src/local/flags/group.ts';
import type { Tree } from '../e2e/api.ts';
import { CHECKOUT } from '../runner/execute.ts';
import {
  FIRST_RELEASE,
  RELEASE_0_1_0,
  RELEASE_0_2_0,
  RELEASE_0_3_0,
  RELEASE_0_4_0,
  releaseFolder,
} from '../support/release.ts';

/** What gave a wrong result, with its replacement. The changelog names each. */
const CORRECTED = new Map([
  // Below the edge's idle limit, so the check passed although watches were cut.
  ['gunwale doctor --silence: default "3m"', 'gunwale doctor --silence: default "390s"'],
]);

type Surface = (root: string) => string[] | Promise<string[]>;

/** The last one is the source of `gunwale/testing`. */
const ENTRY_POINTS = ['src/worker.ts', 'src/isolating-worker.ts', 'durable-objects/main.ts', 'src/testing/client.ts'];

const read = (root: string, path: string): string => readFileSync(join(root, path), 'utf8');
const manifestOf = (root: string): Tree => JSON.parse(read(root, 'package.json'));
const wranglerOf = (root: string): Tree =>
  experimental_readRawConfig({ config: join(root, 'wrangler.toml') }).rawConfig;
const flagsIn = (usage: string): string[] => usage.match(/--[a-z][a-z0-9-]*/g) ?? [];
/** The subject, and a line for each of its properties that has a value. */
const facts = (subject: string, properties: Record<string, unknown> = {}): string[] => [
  subject,
  ...Object.entries(properties).flatMap(([name, value]) =>
    value === undefined ? [] : `${subject}: ${name} ${JSON.stringify(value)}`,
  ),
];

function commandLines(command: Command, path: string): string[] {
  const { registeredArguments, options, commands } = command;
  const required = [
    ...registeredArguments.filter((argument) => argument.required).map(() => 'an argument'),
    ...options.filter((option) => option.mandatory).map((option) => option.long),
  ];
  return [
    ...facts(path, { required }),
    ...command.aliases().map((alias) => `${path}: alias ${alias}`),
    ...registeredArguments.flatMap(({ variadic, defaultValue }, index) =>
      // An argument may come to take several values.
      facts(`${path} argument ${index}`, { ...(variadic && { variadic }), default: defaultValue ?? null }),
    ),
    ...options.flatMap(({ long, short, required, optional, envVar, defaultValue, argChoices = [] }) => [
      ...facts(`${path} ${long}`, { short, required, optional, envVar, default: defaultValue ?? null }),
      ...argChoices.map((choice) => `${path} ${long}=${choice}`),
    ]),
    // It parses its own arguments.
    ...(command.name() === 'egress' ? flagsIn(command.helpInformation()).map((flag) => `${path} ${flag}`) : []),
    ...commands.flatMap((child) => commandLines(child, `${path} ${child.name()}`)),
  ];
}

const commands: Surface = async (root) =>
  commandLines((await import(join(root, 'src/cli/program.ts'))).createProgram(), 'gunwale');

const serverFlags: Surface = async (root) => {
  const table = join(root, 'src/local/flags/table.ts');
  // The first release has only its help text.
  if (!existsSync(table)) return flagsIn((await import(join(root, 'src/local/options.ts'))).usage());
  const flags: [string, Flag][] = [...(await import(table)).flagTable];
  return flags.flatMap(([name, { status, aliasOf, default: value = null }]) => {
    if (status === 'refused') return [];
    return facts(`--${name}`, status === 'ignored' ? {} : { implemented: true, aliasOf, default: value });
  });
};

const scripts: Surface = (root) => Object.keys(manifestOf(root).scripts);

const packageFields: Surface = (root) => {
  const { name, type, bin, engines, exports = {} } = manifestOf(root);
  return [...facts(name, { type, bin, engines }), ...Object.keys(exports).map((key) => `exports ${key}`)];
};

const entryPoints: Surface = async (root) => {
  const present = ENTRY_POINTS.filter((path) => existsSync(join(root, path)));
  // One entry point exports all of another.
  const setup: Plugin['setup'] = ({ onResolve }) =>
    onResolve({ filter: /./ }, ({ path, resolveDir }) =>
      present.some((each) => join(root, each) === join(resolveDir, path)) ? undefined : { external: true },
    );
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: present,
    bundle: true,
    format: 'esm',
    outdir: 'unwritten',
    write: false,
    metafile: true,
    plugins: [{ name: 'entry-points-only', setup }],
  });
  return Object.values(metafile.outputs).flatMap(({ entryPoint, exports }) =>
    exports.map((name) => `${entryPoint} ${name}`),
  );
};

const bindings: Surface = (root) => {
  const { name, main, durable_objects, migrations, version_metadata, assets } = wranglerOf(root);
  return [
    ...facts(name, { main, version_metadata, assets: assets?.directory, assetsBinding: assets?.binding }),
    ...durable_objects.bindings.map((binding: Tree) => `binding ${JSON.stringify(binding)}`),
    ...migrations.map((migration: Tree, index: number) => `migration ${index} ${JSON.stringify(migration)}`),
  ];
};

const action: Surface = (root) => {
  const { inputs, outputs, runs } = parse(read(root, 'action.yml'));
  const required = Object.keys(inputs).filter((name) => inputs[name].required);
  return [
    ...facts('action', { required, using: runs.using }),
    ...Object.keys(inputs).flatMap((name) => facts(`input ${name}`, { default: inputs[name].default ?? null })),
    ...Object.keys(outputs).map((name) => `output ${name}`),
  ];
};

const OF_ALL = { serverFlags, scripts, packageFields, entryPoints, bindings };

describe.each([
  ['the first release', FIRST_RELEASE, OF_ALL],
  ['release 0.1.0', RELEASE_0_1_0, { ...OF_ALL, commands }],
  ['release 0.2.0', RELEASE_0_2_0, { ...OF_ALL, commands, action }],
  ['release 0.3.0', RELEASE_0_3_0, { ...OF_ALL, commands, action }],
  ['release 0.4.0', RELEASE_0_4_0, { ...OF_ALL, commands, action }],
])('%s', (_, commit, surfaces) => {
  test.each(Object.entries<Surface>(surfaces))('keeps its %s', async (_, linesOf) => {
    const [released, current] = [await linesOf(releaseFolder(commit)), new Set(await linesOf(CHECKOUT))];
    expect(released).not.toEqual([]);
    expect(released.filter((line) => !current.has(CORRECTED.get(line) ?? line))).toEqual([]);
  });

  test('keeps the scripts that its package.json and wrangler.toml name', () => {
    const root = releaseFolder(commit);
    const lines = [...Object.values(manifestOf(root).scripts), wranglerOf(root).build.command];
    const named = new Set(lines.join(' ').match(/\bsrc\/\S+/g));
    expect(named.size).toBeGreaterThan(1);
    expect([...named].filter((path) => !existsSync(join(CHECKOUT, path)))).toEqual([]);
  });
});

test('every key of `exports` leads to a file', () => {
  const targets = Object.values<Tree>(manifestOf(CHECKOUT).exports).flatMap((target) =>
    typeof target === 'string' ? target : Object.values<string>(target),
  );
  const matches = (target: string): string[] =>
    globSync(target.replace('/*', '/**/*'), { cwd: CHECKOUT, exclude: ['node_modules'] });
  expect(targets.length).toBeGreaterThan(60);
  expect(targets.filter((target) => matches(target).length === 0)).toEqual([]);
});
