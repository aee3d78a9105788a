/** Servers that are a process of their own. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from '../../../support/ports.ts';
import { type Child, launchGunwale, launchReference } from './child.ts';
import { SCRATCH } from './folders.ts';
import { argsOf, type Flag, type Server, type StartServer, untilReady } from './server.ts';

/** Starts a program with the flags and those of a free address. `signal` ends it. */
export async function serve(
  start: (args: string[]) => Child,
  flags: readonly Flag[],
  signal?: NodeJS.Signals,
): Promise<Server & { child: Child }> {
  const port = await freePort();
  const host = `https://127.0.0.1:${port}`;
  async function startWith(current: readonly Flag[]): Promise<Child> {
    const child = start([...argsOf(current), `--secure-port=${port}`, '--bind-address=127.0.0.1']);
    try {
      await untilReady(host, child);
    } catch (error) {
      await child.stop(signal);
      throw error;
    }
    return child;
  }
  const server = {
    host,
    child: await startWith(flags),
    stop: (): Promise<void> => server.child.stop(signal),
    async reconfigure(next: readonly Flag[]): Promise<void> {
      await server.stop();
      server.child = await startWith(next);
    },
  };
  return server;
}

/** A data folder takes one process, so a second server on a store replaces the first. */
export const startOwnProcess: StartServer = async (flags, store, log) => {
  await store.owner?.stop();
  const data = join(SCRATCH, store.name);
  store.remove ??= () => rm(data, { recursive: true, force: true });
  const args = ['envtest-kube-apiserver', `--data=${data}`, '--replicas=1'];
  store.owner = await serve((more) => launchGunwale([...args, ...more], log), flags);
  return store.owner;
};

let etcd: Promise<string> | undefined;

async function startEtcd(): Promise<string> {
  const port = await freePort(2);
  const url = `http://127.0.0.1:${port}`;
  const urls = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
  const args = [...urls, `--listen-peer-urls=http://127.0.0.1:${port + 1}`, `--data-dir=${SCRATCH}/etcd`];
  launchReference('etcd', [...args, '--unsafe-no-fsync'], join(SCRATCH, 'etcd.log'));
  return url;
}

/** kube-apiserver, which is killed because it takes long to shut down. */
export const startReference: StartServer = async (flags, store, log) => {
  etcd ??= startEtcd();
  const args = [`--etcd-servers=${await etcd}`, `--etcd-prefix=/${store.name}`];
  return serve((more) => launchReference('kube-apiserver', [...args, ...more], log), flags, 'SIGKILL');
};
