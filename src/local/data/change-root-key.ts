/** Gives a local deployment another root key ring, as `wrangler secret put` does on Cloudflare. */
import { existsSync, readFileSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { operatorToken } from '../../apiserver/tenants/root-key.ts';
import { writePrivately } from '../files/files.ts';
import { OPERATOR_KUBECONFIG } from '../kubeconfig/kubeconfig.ts';
import { localRootKey, localRootKeyFile } from '../pki/root-key.ts';
import { projectFile } from '../project.ts';
import { isCheckout } from '../wrangler.ts';

/** `ring` must hold the current first key. A running `start` or `wrangler dev` picks it up soon after. */
export async function changeLocalRootKey(data: string, ring: string): Promise<void> {
  const previous = await localRootKey(data);
  writePrivately(localRootKeyFile(data), `${ring}\n`, { flush: true });
  await localRootKey(data);
  replaceIn(join(data, OPERATOR_KUBECONFIG), await operatorToken(previous), await operatorToken(ring));
  const changed = [join(data, 'variables.env'), projectFile('.dev.vars')].filter((file) =>
    replaceIn(file, `GUNWALE_ROOT_KEY=${previous}\n`, `GUNWALE_ROOT_KEY=${ring}\n`),
  );
  // wrangler reads its variables again when its configuration changes.
  const config = isCheckout ? projectFile('wrangler.toml') : join(data, 'wrangler.json');
  if (changed.length > 0 && existsSync(config)) utimesSync(config, new Date(), new Date());
}

export function replaceIn(file: string, before: string, after: string): boolean {
  const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
  if (!text.includes(before)) return false;
  writePrivately(file, text.replace(before, after));
  return true;
}
