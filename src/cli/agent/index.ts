/** `gunwale agent`: a node's only connection to its cluster. See docs/nodes.md. */
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Endpoint } from '../../apiserver/config/agents.ts';
import type { AgentSettings } from '../../apiserver/tenants/nodes.ts';
import { lockFolder } from '../../local/data/folder-lock.ts';
import { localUrl } from '../../local/kubeconfig/kubeconfig.ts';
import { onStopSignal } from '../../local/process/signals.ts';
import { UsageError } from '../../local/usage.ts';
import { shellWord } from '../../util/shell.ts';
import { ApiError, RequestError } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { addToLoopback, parseListen } from './address.ts';
import { backoffMs } from './backoff.ts';
import { Calls } from './calls.ts';
import { CNI_CONFIG_DIR } from './cni-config.ts';
import { openEndpoint } from './endpoint.ts';
import type { AgentFlags } from './flags.ts';
import { NodeIdentity } from './identity.ts';
import { clientOf, joinOrResume } from './join.ts';
import { writeKubeletFiles } from './kubelet-files.ts';
import { PodNetwork, watchRanges } from './pod-network.ts';
import { checkPrerequisites } from './prerequisites.ts';
import { type AgentState, createStateDir, writeState } from './state.ts';
import { keepTunnel, type TunnelOptions } from './tunnel.ts';
import { Upstream } from './upstream.ts';

export async function agent(flags: AgentFlags): Promise<void> {
  const stateDir = resolve(flags.stateDir);
  const stop = new AbortController();
  onStopSignal(() => stop.abort());
  const listen = flags.listen === undefined ? undefined : parseListen(flags.listen);
  checkPrerequisites(flags);
  createStateDir(stateDir);
  const lock = await lockFolder(stateDir);
  try {
    const identity = new NodeIdentity(stateDir, await joinOrResume({ ...flags, stateDir }));
    await runAgent(identity, stateDir, listen, stop, (url) => announce(stateDir, identity.state.node, url));
  } catch (error) {
    if ((error as Error).name !== 'AbortError') throw error;
  } finally {
    lock.close();
  }
  // Streams to peers that do not read would keep the process alive.
  process.exit(0);
}

/** Joins, or checks the stored credential. */
export async function joinOnly(flags: AgentFlags): Promise<AgentState> {
  const stateDir = resolve(flags.stateDir);
  createStateDir(stateDir);
  const lock = await lockFolder(stateDir);
  try {
    const identity = new NodeIdentity(stateDir, await joinOrResume({ ...flags, stateDir }));
    await identity.refresh();
    writeState(stateDir, identity.state);
    return identity.state;
  } finally {
    lock.close();
  }
}

/** Runs until `stop` is aborted. `onReady` gets the URL at which the agent serves the API, when its tunnel is first up. */
export async function runAgent(
  identity: NodeIdentity,
  dir: string,
  listen: Endpoint | undefined,
  stop: AbortController,
  onReady: (url: string, settings: AgentSettings) => void,
): Promise<void> {
  const { signal } = stop;
  const settings = await refresh(identity, signal);
  // Only now, so that a mistyped --server does not replace the one that worked.
  writeState(dir, identity.state);
  if (listen === undefined) addToLoopback(settings.address);
  const upstream = new Upstream(identity.state);
  const network = identity.state.podNetwork ? podNetworkOf(identity) : undefined;
  const endpoint = await openEndpoint(listen ?? settings, upstream, identity, network?.observe.bind(network));
  const url = localUrl((listen ?? settings).address, endpoint.port);
  const calls = new Calls(identity, upstream);
  let isReady = false;
  let refreshNow = new AbortController();
  const tunnel: TunnelOptions = {
    dial: (query) => upstream.dialTunnel(identity.state.credential.token, query),
    serve: (stream, head, reports) => void calls.serve(stream, head, reports),
    onConnect() {
      if (isReady) say('The tunnel is up.');
      else onReady(url, settings);
      isReady = true;
    },
    onUnauthorized: () => refreshNow.abort(),
    onSilence: () => upstream.reset(),
  };
  async function keepCurrent(): Promise<void> {
    for (;;) {
      const wake = AbortSignal.any([signal, refreshNow.signal]);
      await sleep(identity.refreshMs, undefined, { signal: wake }).catch(() => signal.throwIfAborted());
      refreshNow = new AbortController();
      await refresh(identity, signal);
      endpoint.useCertificate(identity.serving);
    }
  }
  try {
    await calls.start();
    writeKubeletFiles(dir, identity.state, url, settings.clusterDNS);
    await Promise.all([keepTunnel(tunnel, signal), keepCurrent(), network?.keep(signal)]);
  } finally {
    stop.abort();
    endpoint.close();
    calls.close();
    upstream.reset();
  }
}

function podNetworkOf(identity: NodeIdentity): PodNetwork {
  const { node } = identity.state;
  return new PodNetwork(node, CNI_CONFIG_DIR, (signal) =>
    watchRanges(clientOf(identity.state, identity.state.credential.token), node, signal),
  );
}

function announce(dir: string, node: string, url: string): void {
  const [config, kubeconfig] = ['kubelet.yaml', 'kubelet.kubeconfig'].map((name) => shellWord(`${dir}/${name}`));
  say(`The kubelet needs: --config ${config} --kubeconfig ${kubeconfig} --hostname-override ${node}`);
  process.stdout.write(`Ready: node ${node} is connected, and serves the API at ${url}\n`);
}

/** Tries until the cluster responds. Throws UsageError if it no longer knows the node. */
async function refresh(identity: NodeIdentity, signal: AbortSignal): Promise<AgentSettings> {
  for (let failures = 0; ; failures++) {
    try {
      return await identity.refresh();
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      const { node } = identity.state;
      if (error instanceof ApiError && error.status === 401)
        throw new UsageError(
          `The credential of node ${node} was revoked or has expired. Join again with the command that "gunwale node token CLUSTER --node ${node}" prints.`,
        );
      say(`${error.message}; trying again.`);
      await sleep(backoffMs(failures), undefined, { signal });
    }
  }
}
