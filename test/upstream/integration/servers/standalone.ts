/** Servers that are a process of their own. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from '../../../support/ports.ts';
import { type Child, launchGunwale, launchReference } from './child.ts';
import { SCRATCH } from './folders.ts';
import { argsOf, type Server, type StartServer, untilReady } from './server.ts';

/** `start` gets the flags for a free address. */
export async function serve(
  start: (address: string[]) => Child,
  signal?: NodeJS.Signals,
): Promise<Server & { child: Child }> {
  const port = await freePort();
  const host = `https://127.0.0.1:${port}`;
  const child = start([`--secure-port=${port}`, '--bind-address=127.0.0.1']);
  try {
    await untilReady(host, child);
  } catch (error) {
    await child.stop(signal);
    throw error;
  }
  return { host, child, stop: () => child.stop(signal) };
}

export const startOwnProcess: StartServer = (flags, store, log) => {
  const data = join(SCRATCH, store.name);
  store.remove ??= () => rm(data, { recursive: true, force: true });
  const args = ['envtest-kube-apiserver', ...argsOf(flags), `--data=${data}`, '--replicas=1'];
  return serve((address) => launchGunwale([...args, ...address], log));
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
  const args = [...argsOf(flags), `--etcd-servers=${await etcd}`, `--etcd-prefix=/${store.name}`];
  return serve((address) => launchReference('kube-apiserver', [...args, ...address], log), 'SIGKILL');
};
