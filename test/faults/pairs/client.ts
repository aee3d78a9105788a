/** The client of one management operation. */
import type { ClusterCondition, ClusterObject, ClusterSpec } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { now, sleep } from './clock.ts';
import type { Fixture, Shape } from './fixtures.ts';
import { CLUSTERS, type Reply, type Site } from './site.ts';
import type { Subject } from './subject.ts';

const MAX_POLL_MS = 4_000;
/** Longer than a restore may wait for another operation. */
const PATIENCE_MS = 600_000;

/** The server has declined the operation. */
export class Rejection extends Error {}

/** What the clients of one case share. */
export interface World {
  site: Site;
  fixture: Fixture;
  shape: Shape;
  /** In the order of their creation. */
  subjects: Subject[];
}

export const conditionOf = ({ status }: ClusterObject, type: string): ClusterCondition | undefined =>
  status?.conditions?.find((condition) => condition.type === type);

/** Whether the condition is true of the current spec. */
export function holds(cluster: ClusterObject, type: string): boolean {
  const condition = conditionOf(cluster, type);
  return condition?.status === 'True' && condition.observedGeneration === cluster.metadata.generation;
}

export class Client {
  readonly world: World;
  /** 0 for the first operation. Two operations of one kind ask for different things. */
  readonly turn: 0 | 1;
  /** Resolves when the client of the first operation has ended. */
  readonly earlier: Promise<unknown> | undefined;

  constructor(world: World, turn: 0 | 1, earlier?: Promise<unknown>) {
    this.world = world;
    this.turn = turn;
    this.earlier = earlier;
  }

  subject(name = 'a'): Subject {
    return this.world.subjects.findLast((subject) => subject.name === name)!;
  }

  /** Repeats a request while the server is unavailable. The path is below that of the Cluster resource. */
  async send(method: string, path: string, body?: object | string): Promise<Reply & { isRepeated: boolean }> {
    const { site } = this.world;
    const options = { body, via: this.turn === 0 ? 'operator' : 'clients', isStep: method !== 'GET' } as const;
    let isRepeated = false;
    return this.poll(`a response to ${method} clusters${path}`, async () => {
      const reply = await site.request(method, CLUSTERS + path, options);
      const sent = typeof body === 'object' ? JSON.stringify(body) : '';
      if (method !== 'GET' || reply.status >= 300)
        site.log(`client ${this.turn}: ${method} clusters${path} ${sent}: ${reply.status} ${reply.body.message ?? ''}`);
      if (reply.status < 500 && reply.status !== 429) return { ...reply, isRepeated };
      isRepeated ||= reply.status === 504;
      return undefined;
    });
  }

  /** Returns the body. Throws a {@link Rejection} for 404, 409 and 422. */
  async call(method: string, path: string, body?: object | string): Promise<Reply['body']> {
    return accepted(await this.send(method, path, body));
  }

  async patch(spec: ClusterSpec): Promise<void> {
    const subject = this.subject();
    const { metadata } = await this.call('PATCH', '/a', { spec });
    subject.changes.push({ generation: metadata.generation, spec });
  }

  /** Waits until the cluster is gone or `test` accepts it. */
  async waitFor(
    name: string,
    what: string,
    test: (cluster: ClusterObject) => boolean,
    limitMs?: number,
  ): Promise<void> {
    const check = async (): Promise<true | undefined> => {
      const { status, body } = await this.send('GET', `/${name}`);
      return status === 404 || test(body) || undefined;
    };
    await this.poll(`cluster ${name} to be ${what}`, check, limitMs);
  }

  /** Returns the first result that is defined. */
  async poll<T>(what: string, attempt: () => Promise<T | undefined>, limitMs = PATIENCE_MS): Promise<T> {
    const start = now();
    for (;;) {
      const result = await attempt();
      if (result !== undefined) return result;
      if (now() - start > limitMs) throw new Error(`waited ${limitMs / 1_000} s for ${what}`);
      await sleep(Math.min(MAX_POLL_MS, 100 + Math.floor((now() - start) / 8)));
    }
  }
}

export function accepted({ status, body }: Reply): Reply['body'] {
  if (status < 300) return body;
  throw [404, 409, 422].includes(status) ? new Rejection(body.message) : new Error(`${status} ${body.message}`);
}
