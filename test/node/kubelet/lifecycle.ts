/** Takes the pods of `lifecycle-cases.ts` through their changes, and notes what their statuses say on the way. */
import type { Tree } from '../../e2e/api.ts';
import { lifecycleCases } from './lifecycle-cases.ts';

export interface Driver {
  /** Throws unless the request succeeds. A patch is a strategic merge patch. */
  send(method: 'GET' | 'POST' | 'PATCH' | 'DELETE', path: string, body?: object): Promise<Tree>;
  wait(milliseconds: number): Promise<unknown>;
}

/** Long enough for a real kubelet to act, and clear of the ends of the hooks. */
const STAGES = { started: 60_000, changing: 18_000, changed: 45_000 };
const CONDITIONS = ['Initialized', 'Ready', 'PodResizePending', 'PodResizeInProgress', 'AllContainersRestarting'];

/** A runtime may see the exit before it learns of the lack of memory. */
const exitOf = (run: Tree): string => (run ? `${run.reason.replace('OOMKilled', 'Error')} ${run.exitCode}` : 'none');

/** Large amounts follow the size of the node. */
const listOf = (amounts: Tree = {}): string =>
  Object.entries<string>(amounts)
    .map(([name, amount]) => `${name}=${name === 'cpu' && !/^\d\dm$/.test(amount) ? 'most' : amount}`)
    .sort()
    .join();

const resourcesOf = ({ allocatedResources, resources }: Tree): string =>
  `allocated ${listOf(allocatedResources)}; limits ${listOf(resources?.limits)}`;

function containerLine({ name, state, lastState, ready, restartCount }: Tree, phase: string): string {
  const hasEnded = ['Succeeded', 'Failed'].includes(phase);
  // A crash loop passes through all three states, and its count depends on the moment.
  const last = state.terminated ?? lastState?.terminated;
  if (restartCount > 0 && !ready && !hasEnded) return `${name}: crashes with ${exitOf(last)}`;
  if (restartCount > 2) return `${name}: has crashed with ${exitOf(last)}`;
  const waiting = state.waiting?.reason.replace('ErrImagePull', 'ImagePullBackOff');
  const now = state.running ? 'running' : (waiting ?? exitOf(state.terminated));
  return `${name}: ${now}, ready ${ready}, ${restartCount} restarts, before ${exitOf(lastState?.terminated)}`;
}

function outcomeOf({ metadata, status }: Tree): string[] {
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
  const conditions = (status.conditions ?? [])
    .filter(({ type }: Tree) => CONDITIONS.includes(type))
    .map(({ type, status, reason = '' }: Tree) =>
      `${type} ${status} ${metadata.deletionTimestamp ? '' : reason}`.trim(),
    );
  const resources = [{ name: 'the pod', ...status }, ...containers].map((one) => `${one.name}: ${resourcesOf(one)}`);
  return [
    status.phase,
    ...conditions.sort(),
    ...containers.map((one) => containerLine(one, status.phase)),
    ...(metadata.name.startsWith('resize-') ? resources : []),
  ];
}

/** By pod and stage. A stage that changes nothing is left out. */
export type Outcomes = Record<string, Record<string, string[]>>;

export async function runLifecycles(
  { send, wait }: Driver,
  { namespace, nodeName, image }: Record<'namespace' | 'nodeName' | 'image', string>,
): Promise<Outcomes> {
  const path = `/api/v1/namespaces/${namespace}/pods`;
  const { cpu } = (await send('GET', `/api/v1/nodes/${nodeName}`)).status.allocatable;
  const cases = Object.entries(lifecycleCases(image, Number.parseFloat(cpu) * (cpu.endsWith('m') ? 1 : 1000)));
  const outcomes: Outcomes = Object.fromEntries(cases.map(([name]) => [name, {}]));
  const note = async (stage: keyof typeof STAGES): Promise<void> => {
    await wait(STAGES[stage]);
    const { items } = await send('GET', path);
    for (const pod of items) {
      const [stages, lines] = [outcomes[pod.metadata.name]!, outcomeOf(pod)];
      if (Object.values(stages).at(-1)?.join() !== lines.join()) stages[stage] = lines;
    }
  };
  for (const [name, { script = {}, spec, deletion }] of cases) {
    const annotations = Object.fromEntries(Object.entries(script).map(([key, value]) => [`gunwale.dev/${key}`, value]));
    await send('POST', path, {
      metadata: { name, annotations, finalizers: deletion ? ['example.com/keep'] : [] },
      spec: { nodeName, terminationGracePeriodSeconds: 60, volumes: [{ name: 'state', emptyDir: {} }], ...spec },
    });
  }
  await note('started');
  for (const [name, { resize, deletion }] of cases) {
    if (resize) await send('PATCH', `${path}/${name}/resize`, { spec: resize });
    if (deletion) await send('DELETE', `${path}/${name}`, deletion);
  }
  await note('changing');
  await note('changed');
  return outcomes;
}
