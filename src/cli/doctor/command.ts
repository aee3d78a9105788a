/** The flags of `gunwale doctor`. The checks are loaded when it runs. */
import type { Command } from 'commander';
import { clusterName } from '../shared/management.ts';
import { outputOption } from '../shared/output.ts';
import { withTargetFlags } from '../shared/target.ts';
import { addCheckNames } from './selection.ts';

export function declareDoctor(program: Command): void {
  const command = withTargetFlags(program.command('doctor').description('check a running cluster from outside'))
    .option('--cluster <name>', "the cluster (default, or the kubeconfig's own)", clusterName)
    .addOption(outputOption())
    .option('--timeout <duration>', 'how long each check may wait', '20s')
    .option('--client-certificates', 'test client certificates even if the cluster does not report them as enabled')
    .option(
      '--full',
      'also check what Gunwale assumes of Cloudflare, on a temporary cluster; takes about seven minutes',
    )
    .option('--silence <duration>', 'how long --full keeps responses silent, to outlast the idle limit', '390s')
    .option('--only <checks>', 'run only these checks, such as wake,alarm-delay', addCheckNames)
    .action(async () => {
      process.exitCode = await (await import('./index.ts')).doctor(command.opts());
    });
}
