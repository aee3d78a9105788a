/** Random changes to a small cluster, among few enough names and labels that they interact. */
import type { Decision } from '../../../../src/controllers/workloads/scheduler/plan.ts';
import type { Hold } from '../../../../src/controllers/workloads/scheduler/progress.ts';
import { PREFERRED, REQUIRED } from '../../../../src/controllers/workloads/scheduler/summaries.ts';
import type { JsonObject, KubeObject } from '../../../../src/machinery/api/object.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { seededRandom } from '../../../support/seeded-random.ts';
import { put, remove } from './scheduler-rig.ts';
import { container, HOST, ZONE } from './scheduler-support.ts';

const NODES = ['a', 'b', 'c', 'd', 'e', 'f'];
const NAMESPACES = ['one', 'one-more'];
const APPS = ['web', 'db', 'job'];
const CLAIMS = ['x', 'y'];

export function outcomeOf(decision: Decision): string {
  const { pod, ...rest } = decision;
  const victims = decision.type === 'preempt' ? decision.victims.map(({ uid }) => uid) : undefined;
  const reservations =
    decision.type === 'prepare' ? decision.reservations.map(({ object }) => object.metadata.name) : undefined;
  return JSON.stringify({ uid: pod.uid, nominated: pod.nominated, ...rest, victims, reservations });
}

export class Changes {
  readonly random: () => number;
  readonly #pods = new Map<string, KubeObject>();
  readonly #templates: KubeObject[];
  #count = 0;

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.#templates = Array.from({ length: 10 }, () => this.#template());
  }

  start(): Operation[] {
    const spec = { storageClassName: 'local' };
    return [
      ...NODES.slice(2).map((name) => this.#node(name)),
      put('storageclasses', { metadata: { name: 'local' }, volumeBindingMode: 'WaitForFirstConsumer' }),
      put('persistentvolumes', { metadata: { name: 'v' }, spec, status: { phase: 'Available' } }),
      ...NAMESPACES.flatMap((namespace) => [
        put('services', { metadata: { name: 's', namespace }, spec: { selector: { app: 'web' } } }),
        ...CLAIMS.map((name) => put('persistentvolumeclaims', { metadata: { name, namespace, uid: name }, spec })),
      ]),
    ];
  }

  next(): Operation {
    const [roll, pod] = [this.random(), this.#pick([...this.#pods.values()])];
    if (roll < 0.07) return this.#node(this.#pick(NODES));
    if (roll < 0.09) return remove('nodes', { metadata: { name: this.#pick(NODES) } });
    if (roll < 0.19) return this.#namespace();
    if (roll < 0.22) return this.#budget();
    if (pod === undefined || (roll < 0.7 && this.#pods.size < 24)) return this.#newPod();
    const { metadata } = pod;
    if (roll < 0.8) {
      this.#pods.delete(metadata.uid!);
      return remove('pods', pod);
    }
    const edit = this.#pick<Partial<KubeObject>>([
      { metadata: { ...metadata, labels: { app: this.#pick(APPS) } } },
      { metadata: { ...metadata, deletionTimestamp: '2027-01-01T00:00:00Z' } },
      { status: { phase: 'Succeeded' } },
      { status: { startTime: '2027-01-01T00:00:00Z' } },
      { status: { nominatedNodeName: this.#pick(NODES) } },
    ]);
    return this.#put({ ...pod, ...edit });
  }

  /** Some writes are lost, and leave the snapshot with a plan that never came true. */
  carryOut(decisions: readonly Decision[]): Operation[] {
    return decisions.flatMap((decision) => {
      const pod = this.#pods.get(decision.pod.uid)!;
      if (this.random() < 0.3) return [];
      if (decision.type !== 'bind')
        return [this.#put({ ...pod, status: { nominatedNodeName: decision.pod.nominated } })];
      return [this.#put({ ...pod, spec: { ...(pod.spec as JsonObject), nodeName: decision.node } })];
    });
  }

  holds(): Map<string, Hold> {
    const held = [...this.#pods.keys()].filter(() => this.random() < 0.1);
    return new Map(held.map((uid) => [uid, { node: this.#pick(NODES), isBinding: this.random() < 0.7 }]));
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)]!;
  }

  #maybe(chance: number, fields: object): JsonObject {
    return this.random() < chance ? (fields as JsonObject) : {};
  }

  #put(pod: KubeObject): Operation {
    this.#pods.set(pod.metadata.uid!, pod);
    return put('pods', pod);
  }

  #node(name: string): Operation {
    const taints = [{ key: 'k', effect: this.#pick(['NoSchedule', 'PreferNoSchedule']) }];
    const labels = { [HOST]: name, ...this.#maybe(0.85, { [ZONE]: this.#pick(['1', '2', '']) }) };
    return put('nodes', {
      metadata: { name, labels },
      spec: { ...this.#maybe(0.25, { taints }), ...this.#maybe(0.1, { unschedulable: true }) },
      status: { allocatable: { cpu: this.#pick(['2', '4']), pods: '5', ...this.#maybe(0.9, { memory: '8Gi' }) } },
    });
  }

  #namespace(): Operation {
    const metadata = { name: this.#pick(NAMESPACES), labels: { team: this.#pick(['x', 'y']) } };
    return (this.random() < 0.2 ? remove : put)('namespaces', { metadata });
  }

  #budget(): Operation {
    return put('poddisruptionbudgets', {
      metadata: { name: 'b', namespace: this.#pick(NAMESPACES) },
      spec: { selector: this.#selector() },
      status: { disruptionsAllowed: this.#pick([0, 1]) },
    });
  }

  #newPod(): Operation {
    const { metadata, spec } = this.#pick(this.#templates);
    const name = `${this.#pick(['m', 'a', 'z'])}${this.#count++}`;
    // Beside the largest amount, a sum loses the smaller ones.
    const huge = this.#maybe(0.1, { containers: [container({ memory: '7Ei' })] });
    const bound = this.#maybe(0.3, { nodeName: this.#pick(NODES), ...huge });
    return this.#put({ metadata: { ...metadata, name, uid: name }, spec: { ...(spec as JsonObject), ...bound } });
  }

  #selector(): JsonObject {
    const values = [this.#pick(APPS), this.#pick(APPS)];
    return this.#pick<JsonObject>([
      { matchLabels: { app: values[0]! } },
      { matchExpressions: [{ key: 'app', operator: this.#pick(['In', 'NotIn']), values }] },
    ]);
  }

  #affinity(): JsonObject {
    const term = {
      labelSelector: this.#selector(),
      topologyKey: this.#pick([HOST, ZONE]),
      ...this.#pick([{}, { namespaces: NAMESPACES }, { namespaceSelector: { matchLabels: { team: 'x' } } }]),
    };
    return this.random() < 0.4 ? { [REQUIRED]: [term] } : { [PREFERRED]: [{ weight: 5, podAffinityTerm: term }] };
  }

  #constraint(topologyKey: string): JsonObject {
    return {
      topologyKey,
      labelSelector: this.#selector(),
      maxSkew: this.#pick([1, 2]),
      whenUnsatisfiable: this.#pick(['DoNotSchedule', 'ScheduleAnyway']),
      ...this.#maybe(0.3, { nodeTaintsPolicy: 'Honor' }),
      ...this.#maybe(0.3, { nodeAffinityPolicy: 'Ignore' }),
      ...this.#maybe(0.2, { minDomains: 3 }),
    };
  }

  #template(): KubeObject {
    const inZone = () => ({ matchExpressions: [{ key: ZONE, operator: 'In', values: [this.#pick(['1', '2'])] }] });
    const requests = this.#pick([{}, { cpu: '1' }, { cpu: '1', memory: '1000000001' }, { cpu: '500m', memory: '3Gi' }]);
    const ports = [{ hostPort: this.#pick([80, 81]), ...this.#maybe(0.5, { hostIP: '10.0.0.1' }) }];
    const volume = this.#pick([
      { iscsi: { iqn: 'q', readOnly: this.random() < 0.5 } },
      { persistentVolumeClaim: { claimName: this.#pick(CLAIMS) } },
    ]);
    const spec = {
      containers: [container(requests as Record<string, string>, this.#maybe(0.15, { ports }))],
      priority: this.#pick([0, 0, 0, 1, 2]),
      affinity: {
        nodeAffinity: {
          ...this.#maybe(0.15, { [REQUIRED]: { nodeSelectorTerms: [inZone()] } }),
          ...this.#maybe(0.2, { [PREFERRED]: [{ weight: 1, preference: inZone() }] }),
        },
        ...this.#maybe(0.2, { podAffinity: this.#affinity() }),
        ...this.#maybe(0.3, { podAntiAffinity: this.#affinity() }),
      },
      ...this.#maybe(0.15, { nodeSelector: { [ZONE]: '1' } }),
      ...this.#maybe(0.4, { tolerations: [{ operator: 'Exists' }] }),
      ...this.#maybe(0.2, { volumes: [{ name: 'v', ...volume }] }),
      ...this.#maybe(0.4, {
        topologySpreadConstraints: this.#pick([[ZONE], [HOST], [ZONE, HOST]]).map((key) => this.#constraint(key)),
      }),
    };
    const metadata = { namespace: this.#pick(NAMESPACES), labels: { app: this.#pick(APPS) } };
    return { metadata: { ...metadata, creationTimestamp: '2027-01-01T00:00:00Z' }, spec };
  }
}
