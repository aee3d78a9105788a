import { expect, test } from 'vitest';
import { contextFlags } from '../../../src/local/flags/context.ts';
import { helpOf } from '../../../src/local/flags/describe.ts';
import type { Flag } from '../../../src/local/flags/group.ts';
import { flagTable } from '../../../src/local/flags/table.ts';
import { flagsOf, optionName, WITHOUT_CLUSTER } from '../../../src/testing/server/flags.ts';

const usable = [...flagTable].filter(
  ([name, { status }]) => status === undefined && !WITHOUT_CLUSTER.includes(name) && !(name in contextFlags.flags),
);

function typeOf({ type: { placeholder, repeatable } }: Flag): string {
  if (repeatable) return 'string | readonly string[]';
  if (placeholder === 'true|false') return 'boolean';
  return /^(N|NUMBER|[\d|]+)$/.test(placeholder) ? 'number' : 'string';
}

test('the declared options are the flags of gunwale run', async () => {
  const members = usable.map(
    ([name, flag]) =>
      `  /** ${helpOf(flag).replaceAll('*/', '*\\/')} */\n  ${optionName(name)}?: ${typeOf(flag)} | undefined;\n`,
  );
  const text = `// Generated from the flag table by: npx vitest run flags --update

/**
 * The flags of \`gunwale run\` in camel case. An array repeats its flag. Defaults are in parentheses, except that the port is a
 * free one, the data folder is temporary, and there is one replica.
 */
export interface ClusterOptions {
${members.join('')}}
`;
  await expect(text).toMatchFileSnapshot('../../../src/testing/options.d.cts');
});

test('every option leads back to its flag', () => {
  const options = Object.fromEntries(usable.map(([name]) => [optionName(name), 'x']));
  expect(flagsOf(options)).toEqual(usable.map(([name]) => `--${name}=x`));
});

test('values stay text, and an array repeats its flag', () => {
  expect(flagsOf({ simulatedNodes: 3, workloadControllers: false, tlsSan: ['a', '--b c'] })).toEqual([
    '--simulated-nodes=3',
    '--workload-controllers=false',
    '--tls-san=a',
    '--tls-san=--b c',
  ]);
});

test.each([
  [{ workers: 3 }, 'Unknown option "workers": use the flags'],
  [{ 'simulated-nodes': 3 }, 'write simulatedNodes.'],
  [{ serviceClusterIPRange: '10.0.0.0/24' }, 'write serviceClusterIpRange.'],
  [{ version: '1.37' }, 'use kubernetesVersion.'],
  [{ dryRun: true }, 'would start no cluster'],
  [{ port: [1, 2] }, 'takes one value'],
])('%j is refused', (options, reason) => {
  expect(() => flagsOf(options)).toThrow(reason);
});
