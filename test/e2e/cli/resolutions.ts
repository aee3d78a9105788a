import { join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { temporaryFolder } from '../../support/temporary.ts';
import { launch, outputOf } from './run.ts';

/** Runs in a new process, because Node.js caches package.json. */
const REQUIRE_EACH = `for (const specifier of require(process.argv[1]))
  try { console.log('require', specifier, require.resolve(specifier)); } catch {}`;

/** A line with the file for each specifier that `require` resolves in `project`, and for each that wrangler's bundler does. */
export async function resolutions(project: string, specifiers: readonly string[]): Promise<Set<string>> {
  const list = join(temporaryFolder({ 'list.json': JSON.stringify(specifiers) }), 'list.json');
  const lines = new Set((await outputOf(launch([process.execPath, '-e', REQUIRE_EACH, list], project))).split('\n'));
  const resolveEach: Plugin['setup'] = ({ onStart, resolve }) =>
    onStart(async () => {
      for (const specifier of specifiers) {
        const { path } = await resolve(specifier, { kind: 'import-statement', resolveDir: project });
        if (path !== '') lines.add(`esbuild ${specifier} ${path}`);
      }
    });
  await build({ stdin: { contents: '' }, write: false, plugins: [{ name: 'resolve-each', setup: resolveEach }] });
  return lines;
}
