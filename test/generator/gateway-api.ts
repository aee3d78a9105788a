/** Regenerates the table of the CRDs that `--gateway-api` installs. See README.md. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { CHECKOUT } from '../runner/execute.ts';
import { finish, result } from '../runner/result.ts';
import { gatewayTable } from './tables/gateway-api.ts';

const TABLE = 'src/machinery/api/tables/gateway-api.json';

function main(): void {
  const { values, positionals } = parseArgs({ options: { check: { type: 'boolean' } }, allowPositionals: true });
  const [folder, ...extra] = positionals;
  if (folder === undefined || extra.length > 0)
    throw new Error('Name one checkout of Gateway API: node test/generator/gateway-api.ts FOLDER [--check].');
  const [text, target] = [gatewayTable(folder), join(CHECKOUT, TABLE)];
  if (values.check) {
    const failures = readFileSync(target, 'utf8') === text ? [] : [`${TABLE} differs from what ${folder} generates`];
    finish(result({ passed: 1 - failures.length, failures }));
  } else {
    writeFileSync(target, text);
    console.log(`wrote ${TABLE}`);
  }
}

try {
  main();
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 2;
}
