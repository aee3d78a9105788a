/** Regenerates the tables from a Kubernetes release. See README.md. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { PATCH_VERSIONS, RELEASES } from '../../src/machinery/api/releases.ts';
import { CHECKOUT, execute } from '../runner/execute.ts';
import { isolated, networkNamespace, program } from '../runner/requirements.ts';
import { finish, result } from '../runner/result.ts';
import { node } from '../runner/suite.ts';
import { filesWith } from './checkout.ts';
import { OUTPUTS, type Output } from './outputs.ts';
import { buildRelease } from './release.ts';

const USAGE = 'npm run generate -- VERSION [--check] [--out DIR]';

function parseCommandLine(): { version: string; check?: boolean; out?: string } {
  const { values, positionals } = parseArgs({
    options: { check: { type: 'boolean' }, out: { type: 'string' } },
    allowPositionals: true,
  });
  const [version, ...extra] = positionals;
  if (version === undefined || extra.length > 0) throw new Error(`Name one Kubernetes release: ${USAGE}.`);
  if (!/^v?1\.\d+\.\d+(-(alpha|beta|rc)\.\d+)?$/.test(version))
    throw new Error(`"${version}" is not a Kubernetes release such as 1.37.3.`);
  return { version: version.replace('v', ''), ...values };
}

/** Returns a temporary folder with the files. Nothing in the checkout changes unless all of them could be made. */
async function generate(version: string): Promise<string> {
  const unmet = [program('go'), networkNamespace].filter((requirement) => !requirement.met());
  if (unmet.length > 0) throw new Error(`The generator needs ${unmet.map(({ name }) => name).join(' and ')}.`);
  const { programs, module } = await buildRelease(version);
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-generator-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const { error } = await execute(isolated(node('test/generator/derive.ts', version, programs, module, folder)));
  if (error !== undefined) throw new Error(`Cannot derive the tables of Kubernetes ${version}: ${error}.`);
  return folder;
}

async function main(): Promise<void> {
  const { version, check, out } = parseCommandLine();
  const release = RELEASES.find((one) => PATCH_VERSIONS[one] === version);
  if (release === undefined && out === undefined) {
    const served = Object.values(PATCH_VERSIONS).join(' and ');
    throw new Error(`Gunwale follows ${served}. Add ${version} to src/machinery/api/releases.ts, or use --out.`);
  }
  const generated = await generate(version);
  // npm runs scripts in the checkout, and records in INIT_CWD where the user was.
  const root = out === undefined ? CHECKOUT : resolve(process.env.INIT_CWD ?? '.', out);
  const files = (Object.keys(OUTPUTS) as Output[])
    .flatMap((name): [string, string][] => {
      const text = readFileSync(join(generated, name), 'utf8');
      return out === undefined ? filesWith(name, release!, text) : [[name, text]];
    })
    .map(([path, text]) => ({ path, target: join(root, path), content: Buffer.from(text) }));
  const stale = files.filter(({ target, content }) => !existsSync(target) || !content.equals(readFileSync(target)));
  if (check) {
    const failures = stale.map(({ path }) => `${path} differs from what Kubernetes ${version} generates`);
    return finish(result({ passed: files.length - stale.length, failures }));
  }
  for (const { path, target, content } of stale) {
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, content);
    console.log(`wrote ${path}`);
  }
  console.log(`${stale.length} written, ${files.length - stale.length} unchanged`);
}

try {
  await main();
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 2;
}
