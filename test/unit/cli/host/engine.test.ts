/** What a host does with each kind of engine. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseTar } from 'nanotar';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { findEngine, findNodeEngine } from '../../../../src/cli/host/engine.ts';
import { NodeImages } from '../../../../src/cli/host/node-image.ts';
import { buildProxy } from '../../../../src/cli/host/proxy.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { answers, engines, nodeOf, runtimeOf, stubEnvironment } from './support.ts';

const STOPPED = 'echo "Cannot connect to the Docker daemon. Is the docker daemon running?" >&2; exit 1';
const REFUSED =
  /^docker refuses a privileged container, which a node needs: .*(caps|denied|not privileged).*Use an engine that allows --privileged/;
const DOCKER = {
  OSType: 'linux',
  Architecture: 'x86_64',
  ServerVersion: '28.2.2',
  KernelVersion: '4.18.0-553.el8_10.x86_64',
  CgroupVersion: '2',
  MemoryLimit: true,
};
const ROOTLESS = { SecurityOptions: ['name=seccomp,profile=builtin', 'name=rootless'] };
const podman = (host: object, Version = '5.4.2'): object => ({
  host: { os: 'linux', arch: 'arm64', cgroupVersion: 'v2', security: { rootless: true }, ...host },
  version: { Version },
});

describe('the engine', () => {
  test('is the first that works', async () => {
    engines({ docker: STOPPED, podman: '' });
    expect((await findEngine()).name).toBe('podman');
  });

  test('is the first that can run nodes', async () => {
    const usable = podman({ cgroupControllers: ['cpu', 'memory', 'pids'] });
    engines({ docker: answers('info', { OSType: 'windows' }), podman: answers('info', usable) });
    expect((await findNodeEngine()).name).toBe('podman');
  });

  test.for<[Record<string, string>, 'podman' | undefined, string]>([
    [{}, undefined, 'neither docker nor podman is on PATH. Install it, or use --simulated-nodes'],
    [{ docker: '' }, 'podman', 'podman is not on PATH'],
    [{ docker: STOPPED }, undefined, 'Is the docker daemon running? Start Docker, and check that "docker ps" works'],
  ])('among %j, when %s is chosen, gives a cause and a remedy', async ([scripts, chosen, message]) => {
    engines(scripts);
    await expect(findNodeEngine(chosen)).rejects.toThrow(message);
  });

  test.for<[string, object, RegExp]>([
    ['Windows containers', { ...DOCKER, OSType: 'windows' }, /Switch it to Linux containers/],
    ['another processor', { ...DOCKER, Architecture: 's390x' }, /runs on s390x/],
    ['an old Docker', { ...DOCKER, ServerVersion: '19.03.15' }, /need 20.10 or later/],
    ['an old Podman', podman({}, '3.4.4'), /need 4.0 or later/],
    ['an old kernel', { ...DOCKER, KernelVersion: '3.10.0-1160.el7.x86_64' }, /Linux 3.10.0.* need 4.6 or later/],
    ['Podman on an old kernel', podman({ kernel: '4.4.0' }), /Linux 4.4.0/],
    ['no memory controller', { ...DOCKER, MemoryLimit: false }, /needs: memory\. .*cgroup_enable=memory/],
    ['rootless Docker without systemd', { ...DOCKER, ...ROOTLESS, CgroupDriver: 'none' }, /systemd user session/],
    ['rootless Docker on cgroup v1', { ...DOCKER, ...ROOTLESS, CgroupVersion: '1' }, /unified_cgroup_hierarchy/],
    ['rootless Podman on cgroup v1', podman({ cgroupVersion: 'v1' }), /unified_cgroup_hierarchy/],
    ['rootless Podman without cpu', podman({ cgroupControllers: ['memory', 'pids'] }), /needs: cpu\. .*Delegate=/],
  ])('with %s is refused before any build', async ([, info, message]) => {
    const calls = engines({ docker: `${answers('info', info)}[ $1 = ps ]` });
    await expect(runtimeOf().run(nodeOf())).rejects.toThrow(message);
    expect(calls('build')).toEqual([]);
  });

  test("that remaps users runs nodes in the machine's user namespace", async () => {
    const calls = engines({ docker: answers('info', { ...DOCKER, SecurityOptions: ['name=userns'] }) });
    await expect(runtimeOf().run(nodeOf())).rejects.toThrow('its container has ended');
    expect(calls('run')).toEqual([expect.stringContaining(' --userns=host ')]);
  });

  test.for<[string, string | RegExp]>([
    ['docker: Error response from daemon: unable to apply caps: operation not permitted: unknown.', REFUSED],
    ['docker: Error response from daemon: authorization denied by plugin opa.', REFUSED],
    ['gunwale: the container is not privileged', REFUSED],
    ['gunwale: kubelet keeps failing: inotify_init: too many open files', 'fs.inotify.max_user_instances'],
    ['gunwale: the cgroup controller cpu is not delegated to it', 'Delegate=yes'],
    ['docker: Error response from daemon: Mounts denied:', "with the engine's VM"],
    ['docker: unable to start container process: error adding pid 6555 to cgroups', 'cgroup_no_v1=all'],
    ['write /var/lib/containerd: no space left on device', 'docker image prune'],
  ])('that says "%s" gets a remedy', async ([line, remedy]) => {
    engines({ docker: `[ $1 = run ] || exit 0; echo "${line}" >&2; echo "See 'docker run --help'." >&2; exit 125` });
    await expect(runtimeOf().run(nodeOf())).rejects.toThrow(remedy);
  });

  test('that starts no container fails the node after a deadline', async () => {
    engines({ docker: '[ $1 = run ] || exit 0; while read -r _; do :; done' });
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const token = () => {
      vi.advanceTimersByTime(15 * 60_000);
      return new Promise<never>(() => {});
    };
    await expect(runtimeOf().run(nodeOf({ token }))).rejects.toThrow(
      'it was not ready after 15 minutes. Check that "docker run" works',
    );
  });
});

describe('the node image', () => {
  const ensure = async (chosen?: string, authorities?: () => string) =>
    new NodeImages(chosen, { onLine() {}, ...(authorities && { authorities }) }).ensure(
      await findEngine(),
      '1.36',
      () => {},
    );
  const ARM = answers('info', { ...DOCKER, Architecture: 'aarch64' });

  test("is built again for the engine's own processor, whatever DOCKER_DEFAULT_PLATFORM says", async () => {
    const calls = engines({ docker: `${ARM}${answers('image inspect', 'amd64')}[ -z "$DOCKER_DEFAULT_PLATFORM" ]` });
    stubEnvironment({ DOCKER_DEFAULT_PLATFORM: 'linux/amd64' });
    await ensure();
    expect(calls('build')).toHaveLength(1);
  });

  test('that is prebuilt for another processor is refused', async () => {
    engines({ docker: ARM + answers('image inspect', 'amd64') });
    await expect(ensure('team/node')).rejects.toThrow('team/node is for amd64, and docker runs on arm64');
  });

  test('gets its context on standard input, with the CA certificates', async () => {
    const context = join(temporaryFolder(), 'context');
    const calls = engines({ docker: `case $1 in image) exit 1 ;; build) /bin/cat >${context} ;; esac` });
    await ensure(undefined, () => 'certificates');
    expect(calls('build')).toEqual([expect.stringMatching(/ -$/)]);
    const files = new Map(parseTar(new Uint8Array(readFileSync(context))).map(({ name, text }) => [name, text]));
    const copied = files.get('Dockerfile')!.matchAll(/^COPY (?!--)(.+) \S+$/gm);
    expect([...files.keys()].sort()).toEqual(
      ['Dockerfile', ...[...copied].flatMap(([, names]) => names!.split(' '))].sort(),
    );
    expect(files.get('authorities.crt')).toBe('certificates');
  });

  test('is built through a proxy on loopback, whose password stays out of arguments and messages', async () => {
    const calls = engines({ docker: '[ $1 = ps ] || { echo "curl: (7) Failed to connect" >&2; exit 1; }' });
    stubEnvironment({ HTTPS_PROXY: 'http://me:secret@127.0.0.1:3128' });
    const message = await ensure().catch(String);
    expect(message).toContain('HTTPS_PROXY is on loopback (127.0.0.1:3128)');
    expect(message + calls('build')).not.toContain('secret');
    expect(buildProxy({ isPodman: false }, true)).toEqual({ flags: ['--network=host'], env: {} });
    expect(buildProxy({ isPodman: false, isDesktop: true }, true).env).toEqual({
      HTTPS_PROXY: 'http://me:secret@host.docker.internal:3128/',
    });
    expect(buildProxy({ isPodman: true }, false).env.HTTPS_PROXY).toContain('@host.containers.internal:3128');
  });
});
