import { vi } from 'vitest';
import { PurgeError } from '../../../../src/keyspace/routing/purge.ts';
import { reconcileEncryption } from '../../../../src/management/encryption/step.ts';
import { reconcileKubeconfigSecret } from '../../../../src/management/kubeconfig-secret/step.ts';
import { chunksOf, linesOf } from '../../../../src/management/snapshots/format.ts';
import { finishRestore } from '../../../../src/management/snapshots/restore.ts';
import { UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { adminToken, CLUSTERS, Management, reconcileCluster } from '../lifecycle/support.ts';

export const PATHS = {
  configmaps: '/api/v1/namespaces/default/configmaps',
  events: '/api/v1/namespaces/default/events',
  leases: '/apis/coordination.k8s.io/v1/namespaces/default/leases',
};
export type Kind = keyof typeof PATHS;

/** Cluster `a` of a deployment in memory, as its administrator and the operator use it. */
export class Subject {
  readonly m: Management;
  uid = '';

  private constructor(m: Management) {
    this.m = m;
  }

  static async start(spec?: object): Promise<Subject> {
    vi.spyOn(console, 'error').mockReturnValue();
    const subject = new Subject(await Management.start());
    subject.m.steps = { restore: finishRestore, encryption: reconcileEncryption, secret: reconcileKubeconfigSecret };
    if (spec !== undefined) await subject.create('a', spec);
    return subject;
  }

  get storage() {
    return this.m.deployment.storage;
  }

  async create(name: string, spec: object): Promise<void> {
    await this.m.create(name, { settings: adminToken('admin'), ...spec });
    if (name === 'a') this.uid = (await this.m.deployment.find(name))!.ref.uid;
  }

  call(method: string, path: string, body?: object, name = 'a') {
    return this.m.call(method, `/clusters/${name}${path}`, body, 'admin');
  }

  async add(kind: Kind, name: string, bytes = 0, cluster = 'a'): Promise<void> {
    const annotations = {
      padding: crypto
        .getRandomValues(Buffer.alloc(bytes >> 2))
        .toString('hex')
        .repeat(2),
    };
    const { status, body } = await this.call('POST', PATHS[kind], { metadata: { name, annotations } }, cluster);
    if (status !== 201) throw new Error(body.message);
  }

  async names(kind: Kind, cluster = 'a'): Promise<string[]> {
    const { body } = await this.call('GET', PATHS[kind], undefined, cluster);
    if (body.items === undefined) throw new Error(body.message);
    const names: string[] = body.items.map(({ metadata }: { metadata: { name: string } }) => metadata.name);
    return names.filter((name) => name !== 'kube-root-ca.crt');
  }

  /** Does not run the controller. */
  async patch(spec: object, metadata: object = {}): Promise<void> {
    const { status, body } = await this.m.call('PATCH', `${CLUSTERS}/a`, { metadata, spec });
    if (status !== 200) throw new Error(body.message);
  }

  /** One run of the controller, in which each job ends after one step. */
  async slice(name = 'a') {
    const { deployment } = this.m;
    const { now } = deployment;
    let calls = 0;
    deployment.now = () => new Date(now().getTime() + 2_000 * calls++);
    return reconcileCluster(deployment, name, this.m.steps).finally(() => {
      deployment.now = now;
    });
  }

  /** Lets the timers of failed and pending runs pass too. */
  async converge(): Promise<string | undefined> {
    for (let round = 0; round < 8; round++) await this.m.settle(2_000);
    return this.reconciled();
  }

  async reconciled(name = 'a'): Promise<string | undefined> {
    return (await this.m.condition(name, 'Reconciled'))?.message;
  }

  async save(): Promise<Buffer> {
    const response = await this.m.fetch('GET', `${CLUSTERS}/a/snapshot`);
    if (!response.ok) throw new Error(await response.text());
    return Buffer.from(await response.arrayBuffer());
  }

  async beginUpload(name = 'a'): Promise<string> {
    const { status, body } = await this.m.call('POST', `${CLUSTERS}/${name}/restore`);
    if (status !== 200) throw new Error(body.message);
    return `${CLUSTERS}/${name}/restore?id=${body.id}`;
  }

  /** Returns the address of the restore's status. */
  async upload(file: Buffer, begun?: string): Promise<string> {
    const path = begun ?? (await this.beginUpload());
    const headers = { authorization: `Bearer ${this.m.deployment.operatorToken}` };
    let part = 0;
    for await (const body of chunksOf(linesOf([file]), 1 << 20)) {
      const request = new Request(`https://test${path}&part=${part++}`, { method: 'PUT', headers, body });
      const response = await this.m.deployment.fetch(request);
      if (!response.ok) throw new Error(await response.text());
    }
    return path;
  }

  /** Makes a shard fail every call from now on, as one with a corrupt database does. */
  damage(shard: string, when: () => boolean = () => true): void {
    const { sideGroups } = this.m.deployment;
    const [look, purge] = [sideGroups.look, sideGroups.purge];
    let isDamaged = false;
    this.storage.intercept = (uid) => {
      isDamaged ||= when();
      if (isDamaged && uid === `${this.uid}/${shard}`) throw new UnavailableError('its database is corrupt');
    };
    sideGroups.look = async (ref) =>
      isDamaged && ref.shard === shard ? { state: 'unused', unreachable: [...ref.members] } : look(ref);
    sideGroups.purge = async (ref, lost) => {
      const id = ref.members.find((each) => !lost.includes(each));
      if (isDamaged && ref.shard === shard && id !== undefined) throw new PurgeError(id, 'it is corrupt', shard);
      return purge(ref, lost);
    };
  }
}
