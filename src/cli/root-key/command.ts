import type { Command } from 'commander';
import { duration } from '../../local/options.ts';
import { managementCommand } from '../shared/management.ts';
import type { TargetFlags } from '../shared/target.ts';

export function declareRootKeyRotate(parent: Command): void {
  managementCommand(parent, 'rotate', 'replace the root key of a running deployment; run it again to resume')
    .option('--overlap <duration>', 'how long each change may take to reach all of the Worker (5m on Cloudflare)')
    .option('--timeout <duration>', 'how long to retry each request', '2m')
    .addHelpText(
      'after',
      '\nThe new key is generated, unless GUNWALE_NEW_ROOT_KEY holds one. For Cloudflare, CI must pass it.',
    )
    .action(async (flags: TargetFlags & { overlap?: string; timeout: string }) => {
      const timeoutMs = duration('timeout', flags.timeout) * 1000;
      const overlapMs = flags.overlap === undefined ? undefined : duration('overlap', flags.overlap) * 1000;
      const newKey = process.env.GUNWALE_NEW_ROOT_KEY;
      const [{ withKeyHost }, { rotateRootKey }] = await Promise.all([import('./hosts.ts'), import('./rotation.ts')]);
      await withKeyHost(flags, timeoutMs, (host) => rotateRootKey(host, { timeoutMs, overlapMs, newKey }));
    });
}
