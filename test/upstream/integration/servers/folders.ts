/** The temporary files of a run. */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { newKey, pemOf } from '../../../support/pki.ts';
import { issue, putPair } from '../../../support/tls.ts';
import { TOKEN } from './server.ts';

export const SCRATCH: string = mkdtempSync(join(tmpdir(), 'gunwale-integration-'));
process.on('exit', () => rmSync(SCRATCH, { recursive: true, force: true, maxRetries: 3 }));

/** The shims know the names of these files. */
export const KEYS: string = join(SCRATCH, 'keys');
// Like kube-apiserver's, the key is RSA, which some cipher suites need.
const serving = await issue('CN=apiserver', { ca: true, names: ['127.0.0.1', 'localhost'], key: newKey('RSA') });
putPair(join(KEYS, 'apiserver'), serving);
for (const name of ['client-ca', 'proxy-ca']) putPair(join(KEYS, name), await issue(`CN=${name}`, { ca: true }));
writeFileSync(join(KEYS, 'sa.key'), pemOf(newKey('P-256'), 'sec1'));
writeFileSync(join(KEYS, 'tokens.csv'), `${TOKEN},system:apiserver,loopback,system:masters\n`);

/** A server's keys and tokens, which its test may edit. */
export function newServerFolder(): string {
  const folder = mkdtempSync(join(SCRATCH, 'server-'));
  cpSync(KEYS, folder, { recursive: true });
  return folder;
}
