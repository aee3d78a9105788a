import type { Command } from 'commander';
import manifest from '../../package.json' with { type: 'json' };
import { DEFAULT_RELEASE, PATCH_VERSIONS, RELEASES } from '../machinery/api/releases.ts';
import { type OutputFlags, outputOption, printAs } from './shared/output.ts';

export function declareVersion(program: Command): void {
  program
    .command('version')
    .description("print this command's version, and the Kubernetes releases that it has")
    .addOption(outputOption())
    .action(({ output }: OutputFlags) => {
      const [kubernetes, usual] = [RELEASES.map((one) => PATCH_VERSIONS[one]), PATCH_VERSIONS[DEFAULT_RELEASE]];
      if (output) return printAs(output, { version: manifest.version, kubernetes, defaultKubernetes: usual });
      const releases = kubernetes.map((one) => (one === usual ? `${one} (default)` : one));
      process.stdout.write(`Gunwale ${manifest.version}\nKubernetes ${releases.join(', ')}\n`);
    });
}
