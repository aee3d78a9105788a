/** A Podman of the tests' own. It is unpacked into the cache and never installed, and keeps its images there. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { cached, cachePath, IPTABLES_COMMANDS, libraryFolder, sources, unpackDebian } from '../node/programs.ts';
import { run } from '../node/run.ts';

const PACKAGES = ['podman', 'conmon', 'runc', 'netavark', 'iptables', 'golang-github-containers-common', 'mmdebstrap'];
const HOME = cachePath('podman', ...PACKAGES, ...sources('../containers/podman.ts'));
/** Has only `podman`. */
export const ENGINE_FOLDER = join(HOME, 'engine');
export const MMDEBSTRAP = join(HOME, 'usr/bin/mmdebstrap');
const STORAGE = cachePath('podman-storage');

/** Also for the command with which conmon removes a container. */
const VARIABLES = [
  `PATH=${HOME}/usr/bin:${HOME}/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin`,
  `LD_LIBRARY_PATH=${libraryFolder(HOME)}`,
  `XTABLES_LIBDIR=${libraryFolder(HOME)}/xtables`,
  `CONTAINERS_CONF=${HOME}/containers.conf`,
  `CONTAINERS_STORAGE_CONF=${HOME}/storage.conf`,
];

const CONTAINERS_CONF = `[containers]
# Raising a limit needs CAP_SYS_RESOURCE.
default_ulimits = []
seccomp_profile = "${HOME}/usr/share/containers/seccomp.json"
[network]
network_backend = "netavark"
network_config_dir = "${STORAGE}/networks"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "runc"
conmon_path = ["${HOME}/usr/bin/conmon"]
conmon_env_vars = ${JSON.stringify(VARIABLES)}
helper_binaries_dir = ["${HOME}/usr/lib/podman"]
[engine.runtimes]
runc = ["${HOME}/usr/sbin/runc"]
`;

/** A build gets local sources from TEST_BUILD_ARGS, which replace the arguments that the command passes. TEST_RUN_ARGS plays another machine. */
const WRAPPER = `#!/bin/sh
export ${VARIABLES.join(' ')}
case $1 in
  build)
    for context; do :; done
    count=$#
    for argument; do
      shift
      [ $((count -= 1)) -eq 0 ] || set -- "$@" "$argument"
    done
    set -- "$@" --network=host --signature-policy=${HOME}/etc/containers/policy.json $TEST_BUILD_ARGS "$context" ;;
  run)
    shift
    set -- run $TEST_RUN_ARGS "$@" ;;
  import | pull | save | load)
    command=$1
    shift
    set -- "$command" --signature-policy=${HOME}/etc/containers/policy.json "$@" ;;
esac
exec ${HOME}/usr/bin/podman "$@"
`;

export function fetchPodman(): Promise<void> {
  return cached(HOME, async (folder) => {
    await unpackDebian(folder, PACKAGES);
    for (const name of IPTABLES_COMMANDS) symlinkSync('xtables-nft-multi', join(folder, 'usr/sbin', name));
    const storage = `[storage]\ndriver = "overlay"\ngraphroot = "${STORAGE}/graph"\nrunroot = "/run/gunwale-tests/podman"\n`;
    writeFileSync(join(folder, 'storage.conf'), storage);
    writeFileSync(join(folder, 'containers.conf'), CONTAINERS_CONF);
    mkdirSync(join(folder, 'engine'));
    writeFileSync(join(folder, 'engine/podman'), WRAPPER, { mode: 0o755 });
  });
}

/** The environment in which commands find this Podman. */
export const withPodman = (): NodeJS.ProcessEnv => ({ PATH: ENGINE_FOLDER + delimiter + process.env.PATH });

export const podman = (...args: string[]): Promise<string> => run([join(ENGINE_FOLDER, 'podman'), ...args]);

export const hasImage = (name: string): Promise<boolean> =>
  podman('image', 'exists', name).then(
    () => true,
    () => false,
  );
