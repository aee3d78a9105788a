// Applies the manifests of real projects to the cluster of KUBECONFIG, with kubectl from PATH. Run prepare.ts first.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { kubectl } from '../../e2e/kubectl.ts';
import { execute } from '../../runner/execute.ts';
import { finish, type Result, result, sum } from '../../runner/result.ts';
import { manifestPath } from './cache.ts';
import { MANIFEST_NAMES, type ManifestName } from './sources.ts';

/** These name no namespace and have no cluster-wide objects. */
const APPLICATIONS: readonly ManifestName[] = ['guestbook.yaml', 'microservices-demo.yaml'];

const lines = (text: string): string[] => text.trim().split('\n');

/** A second apply changes nothing, and every object can be read and deleted. */
function clientSideApply(name: ManifestName): Result {
  const namespace = basename(name, '.yaml');
  const run = (...args: string[]): string[] => lines(kubectl([...args, '-n', namespace, '-f', manifestPath(name)]));
  try {
    kubectl(['create', 'namespace', namespace]);
    const created = run('apply');
    const objects = run('get', '-o', 'name');
    assert.deepEqual(
      created,
      objects.map((object) => `${object} created`),
    );
    assert.deepEqual(
      run('apply'),
      objects.map((object) => `${object} unchanged`),
    );
    run('delete');
    kubectl(['delete', 'namespace', namespace, '--wait=false']);
    console.log(`${name}: ${objects.length} applied client-side`);
    return result({ passed: 1 });
  } catch (error) {
    console.error((error as Error).message);
    return result({ failures: [`client-side apply of ${name}`] });
  }
}

/** Each file must give the counts that kube-apiserver gave. */
async function serverSideApply(): Promise<Result> {
  const script = join(import.meta.dirname, 'apply.sh');
  const { stdout, error } = await execute(['bash', script, ...MANIFEST_NAMES.map(manifestPath)]);
  if (error !== undefined) throw new Error(`apply.sh: ${error}`);
  const reference = lines(readFileSync(join(import.meta.dirname, 'reference-results.txt'), 'utf8'));
  const failures = MANIFEST_NAMES.flatMap((name) => {
    const expected = reference.find((line) => line.startsWith(`${name}: `));
    if (expected === undefined) return [`reference-results.txt has no line for ${name}`];
    return lines(stdout).includes(expected) ? [] : [`expected ${expected}`];
  });
  return result({ passed: MANIFEST_NAMES.length - failures.length, failures });
}

if (!process.env.KUBECONFIG) throw new Error('KUBECONFIG must name a disposable cluster.');
finish(sum([...APPLICATIONS.map(clientSideApply), await serverSideApply()]));
