// Runs a command with KUBEBUILDER_ASSETS set to the launchers of `gunwale envtest`.
// usage: with-envtest.ts COMMAND...
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execute } from '../runner/execute.ts';
import { node } from '../runner/suite.ts';

const [program, ...args] = process.argv.slice(2);
if (program === undefined) throw new Error('usage: with-envtest.ts COMMAND...');

const folder = mkdtempSync(join(tmpdir(), "gunwale's assets "));
try {
  const [binary, ...words] = node('src/cli/gunwale.mjs', 'envtest', folder);
  execFileSync(binary, words);
  const { error } = await execute([program, ...args], { cwd: process.cwd(), env: { KUBEBUILDER_ASSETS: folder } });
  if (error !== undefined) throw new Error(`${program}: ${error}`);
} finally {
  rmSync(folder, { recursive: true });
}
