// Applies the manifests of real projects to the cluster of KUBECONFIG, with kubectl from PATH. Each file must give the
// counts that kube-apiserver gave.
import { readFileSync } from 'node:fs';
import { execute } from '../runner/execute.ts';
import { materialPath } from '../runner/requirements.ts';
import { finish, result } from '../runner/result.ts';

const summaries = (text: string): string[] => text.split('\n').filter((line) => /^\S+\.yaml: /.test(line));

const { KUBECONFIG } = process.env;
if (!KUBECONFIG) throw new Error('KUBECONFIG must name a disposable cluster.');
const { stdout, error } = await execute(['bash', materialPath('manifests/apply-all.sh'), KUBECONFIG]);
if (error !== undefined) throw new Error(`apply-all.sh: ${error}`);
const expected = summaries(readFileSync(materialPath('manifests/ceiling.txt'), 'utf8'));
const found = new Set(summaries(stdout));
const failures = expected.filter((line) => !found.has(line)).map((line) => `expected ${line}`);
finish(result({ passed: expected.length - failures.length, failures }));
