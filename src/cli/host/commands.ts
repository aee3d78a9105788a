/** The commands for container nodes: `node host`, `node host-kubeconfig`, `image load` and `image build`. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { NewCredential } from '../../apiserver/tenants/credentials.ts';
import { amountOf } from '../../apiserver/tenants/limits.ts';
import type { HostRequest } from '../../apiserver/tenants/node-hosts.ts';
import { readAuthorities } from '../../local/flags/node-settings.ts';
import { ENGINES, nodeFlags, VOLUME_CHOICES } from '../../local/flags/nodes.ts';
import { kubeconfig } from '../../local/kubeconfig/kubeconfig.ts';
import { duration } from '../../local/options.ts';
import { onStopSignal } from '../../local/process/signals.ts';
import { UsageError } from '../../local/usage.ts';
import { DEFAULT_RELEASE, RELEASES } from '../../machinery/api/releases.ts';
import { clusterName, clusterPath, managementCommand, repeatable, systemClient } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';
import type { BuildFlags, HostFlags, LoadFlags } from './flags.ts';

const NO_BOUNDARY =
  'A node is a privileged container, which is no boundary between tenants: whoever can run a pod in a served cluster is root on the host, and can reach the other clusters there.';

const engineOption = (): Option =>
  new Option('--node-engine <name>', nodeFlags.flags['node-engine'].help).choices(ENGINES);

/** As the flag of `gunwale start`. */
function listOption(name: 'node-mount' | 'node-registry' | 'node-ca', placeholder: string): Option {
  const { type, help } = nodeFlags.flags[name];
  return new Option(`--${name} <${placeholder}>`, help).argParser((text: string, previous?: string[]) => {
    try {
      return type.read(text, previous);
    } catch (error) {
      // Commander's own error would repeat the value, which may be a URL with a password.
      throw new UsageError(`--${name}: ${(error as Error).message}.`);
    }
  });
}

function nodeCount(text: string): number {
  if (/^[1-9]\d{0,2}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Expected a whole number from 1 to 999.');
}

function size(text: string): number {
  if (amountOf(text) > 0 && amountOf(text) < 2 ** 53) return amountOf(text);
  throw new InvalidArgumentError('Expected a size such as 16Gi.');
}

export function declareNodeHost(parent: Command): void {
  managementCommand(parent, 'host', 'run nodes as privileged containers, for clusters that all trust each other')
    .requiredOption('--max-nodes <n>', 'how many nodes this machine runs at most', nodeCount)
    .requiredOption('--memory <size>', 'for all of them together, such as 16Gi; each gets an equal share', size)
    .option('--node-image <name>', nodeFlags.flags['node-image'].help)
    .addOption(engineOption())
    .addOption(listOption('node-mount', 'host:node'))
    .addOption(listOption('node-registry', 'registry=url'))
    .addOption(listOption('node-ca', 'file'))
    .addOption(new Option('--node-volumes <choice>', nodeFlags.flags['node-volumes'].help).choices(VOLUME_CHOICES))
    .option('--state-dir <dir>', "for the id that names this host's volumes (~/.local/state/gunwale)")
    .addHelpText('after', `\n${NO_BOUNDARY}`)
    .action(async (flags: HostFlags) => (await import('./host.ts')).runHost(flags));
}

export function declareHostKubeconfig(parent: Command): void {
  managementCommand(parent, 'host-kubeconfig <host>', 'print the kubeconfig of a node host, which can only join nodes')
    .option('--owner <user>', "serve this owner's clusters; a final * matches any text; repeatable", repeatable)
    .option('--cluster <name>', 'serve this cluster; repeatable', repeatable)
    .option('--expires <duration>', 'how long the credential is valid', '8760h')
    .action(async (name: string, flags: TargetFlags & { owner?: string[]; cluster?: string[]; expires: string }) => {
      const { owner: owners = [], cluster: clusters = [] } = flags;
      if (owners.length + clusters.length === 0)
        throw new UsageError('Name whom the host serves, with --owner or --cluster.');
      const request: HostRequest = { name, owners, clusters, expirationSeconds: duration('expires', flags.expires) };
      const system = systemClient(flags);
      const { id, user, token, expiresAt } = await system.json<NewCredential>(
        'POST',
        clusterPath('system', 'hosts'),
        request,
      );
      const { server, authority, serverName } = system.target;
      process.stdout.write(kubeconfig(server, authority, { token }, serverName || undefined, { context: name, user }));
      say(`Issued credential ${id} for ${user}, valid until ${expiresAt}.`);
      say(NO_BOUNDARY);
    });
}

export function declareImageLoad(parent: Command): void {
  managementCommand(
    parent,
    'load <images...>',
    "copy images of the engine, or archives (- is standard input), to a cluster's nodes",
  )
    .option('--cluster <name>', "the cluster (default, or the kubeconfig's own)", clusterName)
    .addOption(engineOption())
    .action(async (sources: string[], flags: LoadFlags) =>
      (await import('./load-images.ts')).loadImages(sources, flags),
    );
}

export function declareImageBuild(parent: Command): void {
  parent
    .command('build')
    .description('build the node image now, and print its name')
    .addOption(
      new Option('--kubernetes-version <release>', 'of its kubelet').choices(RELEASES).default(DEFAULT_RELEASE),
    )
    .option('--tag <name>', 'another name than the one that --nodes looks for, as for --node-image')
    .option('--build-arg <name=value>', 'an argument of its Containerfile, such as a mirror; repeatable', repeatable)
    .addOption(engineOption())
    .addOption(listOption('node-ca', 'file'))
    .action(async ({ kubernetesVersion, tag, buildArg: buildArgs, nodeEngine, nodeCa }: BuildFlags) => {
      const [{ findEngine }, { buildNodeImage, nodeImageName }] = await Promise.all([
        import('./engine.ts'),
        import('./node-image.ts'),
      ]);
      const name = tag ?? nodeImageName(kubernetesVersion);
      const stop = new AbortController();
      onStopSignal(() => stop.abort(new UsageError('The build was interrupted.')));
      await buildNodeImage(await findEngine(nodeEngine), kubernetesVersion, name, {
        onLine: say,
        buildArgs,
        authorities: () => readAuthorities(nodeCa),
        signal: stop.signal,
      }).catch((error: unknown) => Promise.reject(stop.signal.reason ?? error));
      process.stdout.write(`${name}\n`);
    });
}
