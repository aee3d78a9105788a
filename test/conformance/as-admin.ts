// Runs compare.ts against the local cluster of KUBECONFIG as the user "admin", whom some recorded responses name.
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { writePrivately } from '../../src/local/files/files.ts';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { makeAdmin } from '../../src/local/pki/certificates.ts';
import type { RunFile } from '../support/local-cluster.ts';

const data = dirname(process.env.KUBECONFIG!);
const read = (path: string): string => readFileSync(join(data, path), 'utf8');
const ca = { cert: read('pki/ca.crt'), key: read('pki/ca.key') };
const { url } = JSON.parse(read('run.json')) as RunFile;
const file = join(data, 'admin.kubeconfig');
writePrivately(file, kubeconfig(url, ca.cert, await makeAdmin(ca, 'admin')));
process.argv.push('--kubeconfig', file);
await import('./compare.ts');
