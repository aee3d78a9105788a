/** Turns the end of a node's container into one message, with the remedy where the cause is known. */
import { UsageError } from '../../local/usage.ts';
import { type Engine, EngineError } from './engine.ts';

const REFUSED = /privileged|capabilit|apply caps|operation not permitted|authorization denied/i;

/** Each concerns the engine's machine, which on macOS and Windows is its VM. */
const REMEDIES: readonly [cause: RegExp, remedy: string][] = [
  [
    /too many open files|inotify/i,
    'Raise the engine\'s limits: "sudo sysctl fs.inotify.max_user_instances=1024 fs.inotify.max_user_watches=524288"',
  ],
  [/no space left on device/i, 'Free some of the engine\'s disk, as with "docker image prune" or "podman image prune"'],
  [
    /is not delegated/,
    "For a rootless engine, set Delegate=yes for user@.service. Otherwise enable it on the kernel's command line",
  ],
  [
    /error adding pid \d+ to cgroups/,
    'Use cgroup v2. On WSL 2, set kernelCommandLine=cgroup_no_v1=all in .wslconfig, and run "wsl --shutdown"',
  ],
  [/exec format error/i, 'The image is for another processor. Build it on this engine with "gunwale image build"'],
  [/mounts denied|is not shared from the host|statfs /i, "Share the folders of --node-mount with the engine's VM"],
  [/network bridge not found/i, "Turn the engine's default bridge network on"],
];

export function failureOf(engine: Engine, lines: readonly string[], code: unknown): UsageError {
  const own = lines.findLast((line) => line.startsWith('gunwale: '))?.slice('gunwale: '.length);
  const cause = (own ?? (lines.length > 0 ? new EngineError(lines).message : `exit code ${code}`)).replace(/\.$/, '');
  const reason = own === undefined ? `its container has ended: ${cause}` : cause;
  const [, remedy] = REMEDIES.find(([pattern]) => pattern.test(cause)) ?? [];
  if (remedy === undefined && REFUSED.test(cause) && (own === undefined || own.includes('not privileged')))
    return new UsageError(
      `${engine.name} refuses a privileged container, which a node needs: ${cause}. Use an engine that allows --privileged, or use --simulated-nodes.`,
    );
  return new UsageError(`${reason}. ${remedy ?? 'See "Troubleshooting" in docs/containers.md'}.`);
}
