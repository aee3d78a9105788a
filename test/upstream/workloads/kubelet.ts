/** Plays the kubelets and the volume provisioner of a site. Pods change only as the seed says, never with time. */
import { type Answer, pause, STRATEGIC, type Tree } from '../../e2e/api.ts';
import { pathTo } from './mirror.ts';
import { imageOf, isDeleting, isFinished, isReady, type Site } from './site.ts';

type Write = () => Promise<Answer>;
let addresses = 0;

function setStatus(site: Site, pod: Tree, phase: string, ready: boolean): Promise<Answer> {
  const now = new Date().toISOString();
  const podIP = pod.status.podIP ?? `198.18.${Math.floor(++addresses / 250) % 250}.${(addresses % 250) + 1}`;
  const startTime = pod.status.startTime ?? now;
  const terminated = { exitCode: Number(phase === 'Failed'), startedAt: startTime, finishedAt: now };
  const state = phase === 'Running' ? { running: { startedAt: startTime } } : { terminated };
  const status = {
    phase,
    podIP,
    podIPs: [{ ip: podIP }],
    startTime,
    conditions: [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: now }],
    containerStatuses: [{ name: 'c', image: imageOf(pod.spec), imageID: '', ready, restartCount: 0, state }],
  };
  return site.api.patch(`${pathTo('pod', pod)}/status`, STRATEGIC, { metadata: { uid: pod.metadata.uid }, status });
}

/** What the pod's kubelet has yet to write. */
export function dueWrite(site: Site, pod: Tree): Write | undefined {
  const { uid, deletionGracePeriodSeconds } = pod.metadata;
  if (pod.spec.nodeName === undefined || site.side.nodes.lost.has(pod.spec.nodeName)) return undefined;
  const isJob = pod.spec.restartPolicy === 'Never';
  if (isDeleting(pod)) {
    if (site.holdsTerminations) return undefined;
    if (isJob && !isFinished(pod)) return () => setStatus(site, pod, 'Failed', false);
    if (deletionGracePeriodSeconds === 0) return undefined;
    return () => site.api.delete(pathTo('pod', pod), { gracePeriodSeconds: 0, preconditions: { uid } });
  }
  if (isFinished(pod)) return undefined;
  const phase = site.exits.get(uid) ?? (isJob && site.finishesJobs ? 'Succeeded' : 'Running');
  const ready = phase === 'Running' && imageOf(pod.spec) !== 'unready' && !site.unready.has(uid);
  return phase === pod.status.phase && ready === isReady(pod) ? undefined : () => setStatus(site, pod, phase, ready);
}

function provision(site: Site, claim: Tree): Write | undefined {
  if (claim.spec.volumeName !== undefined || isDeleting(claim)) return undefined;
  const { namespace, name, uid } = claim.metadata;
  const { accessModes, resources } = claim.spec;
  const csi = { driver: 'example.com', volumeHandle: uid };
  const spec = { accessModes, capacity: resources.requests, csi, claimRef: { namespace, name, uid } };
  return () => site.api.post('/api/v1/persistentvolumes', { metadata: { name: uid }, spec });
}

/** Returns a function to call after changing the site's trouble. */
export function runKubelet(site: Site): () => void {
  /** By uid: what was last written for. A pod is not written twice for one version. */
  const handled = new Map<string, string>();
  const busy = new Set<string>();
  const send = async (uid: string, version: string, write: Write | undefined): Promise<void> => {
    if (write === undefined || busy.has(uid) || handled.get(uid) === version) return;
    busy.add(uid);
    const answer = await write().catch(() => undefined);
    if (answer !== undefined && (answer.code < 300 || answer.json?.reason === 'AlreadyExists'))
      handled.set(uid, version);
    else await pause(500);
    busy.delete(uid);
    sync();
  };
  const sync = (): void => {
    for (const pod of site.all('pod')) void send(pod.metadata.uid, pod.metadata.resourceVersion, dueWrite(site, pod));
    for (const claim of site.all('claim')) void send(claim.metadata.uid, '', provision(site, claim));
  };
  site.side.mirror.listen(site.namespace, (kind) => (kind === 'pod' || kind === 'claim') && sync());
  return sync;
}
