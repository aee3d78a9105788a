/** Runs the commands of the tutorial and the README in a fresh clone, and compares the output with what they show. */
import { cpSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { copyCheckout } from './checkout.ts';
import { launch, outputOf, type Running } from './run.ts';

/** An `sh` block, and the `text` block that follows it. */
interface Step {
  script: string;
  output: string | undefined;
}

const STARTS_SERVER = /^(gunwale|npm) start\b/;

/** test/containers runs these. */
const NEEDS_ENGINE = / --nodes |^helm install hello /;

function stepsOf(markdown: string): Step[] {
  return codeBlocksOf(markdown).flatMap(({ language, text }, index, blocks) => {
    const next = blocks[index + 1];
    return language === 'sh' && !NEEDS_ENGINE.test(text)
      ? [{ script: text, output: next?.language === 'text' ? next.text : undefined }]
      : [];
  });
}

/** Masks what differs between runs: durations, sizes and the widths of columns. */
function masked(output: string): string {
  return output
    .replace(/(?<= )(\d+(\.\d+)? ?(s|m|h|Mi))+\b/g, 'N')
    .replace(/ +/g, ' ')
    .trim();
}

/** `root` has the pages and the examples. The clone always has the current code. */
export function testTutorial(root?: string): void {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'gunwale-')));
  const clone = join(folder, 'clone');
  const prefix = join(folder, 'prefix');

  beforeAll(async () => {
    await copyCheckout(clone);
    if (root !== undefined) cpSync(join(root, 'docs/examples'), join(clone, 'docs/examples'), { recursive: true });
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  /** Returns a function that runs scripts as if in one terminal: exported variables carry over, and stderr joins stdout. */
  function terminal(): (script: string) => Running {
    const HOME = temporaryFolder({ exports: '' });
    const env = { HOME, PATH: [join(prefix, 'bin'), process.env.PATH].join(delimiter), npm_config_prefix: prefix };
    return (script) => launch(['bash', '-ec', `exec 2>&1; . ~/exports\n${script}\nexport -p >~/exports`], clone, env);
  }

  /** Follows a page with an empty data folder, and returns the number of outputs that it compared. */
  async function follow(page: string): Promise<number> {
    rmSync(join(clone, '.gunwale'), { recursive: true, force: true });
    const run = terminal();
    const steps = stepsOf(readPage(page, root));
    for (const { script, output } of steps) {
      const running = run(script);
      onTestFinished(async () => void (await running.stop()));
      if (STARTS_SERVER.test(script)) {
        const printed = await running.printed('kubectl get');
        if (output !== undefined) expect(masked(printed), script).toContain(masked(output));
      } else {
        const printed = await outputOf(running);
        if (output !== undefined) expect(masked(printed), script).toBe(masked(output));
      }
    }
    return steps.filter(({ output }) => output !== undefined).length;
  }

  test('the README', async () => {
    expect(await follow('README.md')).toBeGreaterThan(0);
  });

  test('the tutorial', async () => {
    expect(await follow('docs/getting-started.md')).toBeGreaterThan(0);
    expect(realpathSync(join(prefix, 'bin/gunwale'))).toBe(join(clone, 'src/cli/gunwale.mjs'));
  });
}
