/** The writers, patchers, lister and watchers of one cluster. They use Secrets, which a data key rotation rewrites. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Listing, Outcome, Request } from '../../support/history/index.ts';
import type { Answer, ApiClient, ApiObject } from '../client.ts';
import { LABEL, PREFIX, revisionOf, shownOf } from '../history.ts';
import type { Random } from '../random.ts';
import { KeptWatch } from '../watching.ts';
import { HALVES } from '../workload.ts';
import { until } from './deadline.ts';
import { labelsOf, RunRecord } from './record.ts';

export const NAMESPACE = 'mixed';
export const COLLECTION = `/api/v1/namespaces/${NAMESPACE}/secrets`;

const SHARED = 'shared';
const NAMES_PER_WRITER = 8;
const MAX_PAUSE_MS = 50;
const MAX_LIST_PAUSE_MS = 200;
const FAILURE_PAUSE_MS = 200;
/** Half of the watchers never time out, because a resume would hide a stream that is stuck. */
const WATCH_SECONDS = [3, 3_600];
/** The object is there, or is not; or the client is to slow down. */
const REFUSALS = [404, 409, 429];

export interface Crowd {
  writers: number;
  patchers: number;
  watchers: number;
}

interface Page {
  metadata: { resourceVersion: string; continue?: string };
  items: ApiObject[];
}

export interface Failure {
  start: number;
  end: number;
  /** 0 without a response. */
  status: number;
  message: string;
}

export class Clients {
  readonly name: string;
  readonly api: ApiClient;
  readonly record = new RunRecord();
  /** Lists that failed, and writes that got a server error. */
  readonly failures: Failure[] = [];
  /** Responses that none of these requests may get, and clients that threw. */
  readonly unexpected: string[] = [];
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>[] = [];
  readonly #watching = new Map<string, KeptWatch | undefined>();
  #values = 0;

  constructor(name: string, api: ApiClient) {
    this.name = name;
    this.api = api;
  }

  async start({ writers, patchers, watchers }: Crowd, random: Random): Promise<void> {
    await this.api.call('POST', '/api/v1/namespaces', { metadata: { name: NAMESPACE } });
    if ((await this.#create('setup', SHARED)) !== 'done') throw new Error(`${this.name} took no Secret`);
    const run = (
      kind: string,
      count: number,
      client: (name: string, random: Random, index: number) => Promise<void>,
    ): void => {
      for (let i = 0; i < count; i++)
        this.#running.push(
          client(`${kind}-${i}`, random.fork(), i).catch((error) => this.unexpected.push(error.stack)),
        );
    };
    run('writer', writers, (name, own) => this.#write(name, own));
    run('patcher', patchers, (name, own) => this.#patch(name, own));
    run('lister', 1, (name, own) => this.#keepListing(name, own));
    run('watcher', watchers, (name, own, index) => this.#watch(name, own, index));
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  /** Waits for a linearizable list, and returns its revision. */
  async revision(): Promise<number> {
    const failure = (): string => `a list of ${this.name} (${this.failures.at(-1)?.message})`;
    return (await until(failure, () => this.#list('operator', {}))).revision;
  }

  /** Waits until reads and writes succeed and every watcher has caught up. Returns a current revision. */
  async settle(): Promise<number> {
    const revision = await this.revision();
    const { operations } = this.record;
    const known = operations.length;
    await until(
      () => `a write to ${this.name}`,
      () => operations.slice(known).some(({ outcome }) => outcome.type === 'done'),
    );
    const behind = (): string[] =>
      [...this.#watching].filter(([, watch]) => (watch?.cursor ?? 0) < revision).map(([name]) => name);
    await until(
      () => `${behind().join(', ')} of ${this.name} to reach ${revision}`,
      () => behind().length === 0,
    );
    this.record.delivered = revision;
    return revision;
  }

  /** Valid as base64, and in order as text. */
  #nextValue(): string {
    return String(++this.#values).padStart(8, '0');
  }

  async #write(client: string, random: Random): Promise<void> {
    const names = new Set<string>();
    for (let n = 0; !this.#stop.signal.aborted; await sleep(random.below(MAX_PAUSE_MS))) {
      if (names.size < NAMES_PER_WRITER) {
        const name = `${client}-${n++}`;
        if ((await this.#create(client, name)) !== 'failed') names.add(name);
        continue;
      }
      const name = random.pick([...names]);
      const path = `${COLLECTION}/${name}`;
      const value = this.#nextValue();
      const deletes = random.below(5) === 0;
      const { outcome, status } = deletes
        ? await this.#send(client, name, { type: 'delete' }, () => this.api.call('DELETE', path))
        : await this.#send(client, name, { type: 'put', value }, () => this.api.call('PUT', path, secret(name, value)));
      // A restore removes the names that its snapshot lacks.
      if (status === 404 || (deletes && outcome.type !== 'failed')) names.delete(name);
    }
  }

  async #create(client: string, name: string): Promise<Outcome['type']> {
    const value = this.#nextValue();
    const post = (): Promise<Answer> => this.api.call('POST', COLLECTION, secret(name, value));
    return (await this.#send(client, name, { type: 'put', value }, post)).outcome.type;
  }

  async #patch(client: string, random: Random): Promise<void> {
    for (; !this.#stop.signal.aborted; await sleep(random.below(MAX_PAUSE_MS))) {
      const value = this.#nextValue();
      const patch = (): Promise<Answer> =>
        this.api.call(
          'PATCH',
          `${COLLECTION}/${SHARED}`,
          { data: { value, [client]: value } },
          'application/merge-patch+json',
        );
      const { outcome, status, body } = await this.#send(client, SHARED, { type: 'put', value }, patch);
      if (status === 404) this.unexpected.push(`${client}: ${body}`);
      if (outcome.type === 'done')
        this.record.merges.push({ client, revision: outcome.revision!, fields: JSON.parse(body).data });
    }
  }

  async #send(
    client: string,
    name: string,
    request: Request,
    send: () => Promise<Answer>,
  ): Promise<Answer & { outcome: Outcome }> {
    const start = performance.now();
    const answer = await send().catch(noAnswer);
    const outcome = outcomeOf(request, answer);
    const end = outcome.type === 'unknown' ? Infinity : performance.now();
    this.record.operations.push({ client, key: PREFIX + name, start, end, request, outcome });
    const { status, body } = answer;
    if (status >= 300 && status < 500 && !REFUSALS.includes(status)) this.unexpected.push(`${client}: ${body}`);
    if (status === 0 || status >= 500) {
      this.failures.push({ start, end: performance.now(), status, message: `${client}: ${status} ${body}` });
      await sleep(FAILURE_PAUSE_MS);
    }
    return { ...answer, outcome };
  }

  async #keepListing(client: string, random: Random): Promise<void> {
    for (; !this.#stop.signal.aborted; await sleep(random.below(MAX_LIST_PAUSE_MS)))
      await this.#list(
        client,
        random.pick<Record<string, string>>([{}, {}, { limit: '10' }, { resourceVersion: '0' }]),
      );
  }

  /** Undefined if it failed. */
  async #list(client: string, options: Record<string, string>): Promise<Listing | undefined> {
    const start = performance.now();
    const query = new URLSearchParams(options);
    const pages: Page[] = [];
    do {
      if (pages.length > 0) query.set('continue', pages.at(-1)!.metadata.continue!);
      const { status, body } = await this.api.call('GET', `${COLLECTION}?${query}`).catch(noAnswer);
      if (status !== 200) {
        this.failures.push({ start, end: performance.now(), status, message: `${client}: ${status} ${body}` });
        return undefined;
      }
      pages.push(JSON.parse(body));
    } while (pages.at(-1)!.metadata.continue);
    const list: Listing = {
      client,
      prefix: PREFIX,
      revision: Number(pages[0]!.metadata.resourceVersion),
      records: pages.flatMap(({ items }) =>
        items.map((item) => ({ key: PREFIX + item.metadata.name, ...shownOf(item) })),
      ),
      start,
      end: performance.now(),
      linearizable: !query.has('resourceVersion'),
    };
    this.record.lists.push(list);
    return list;
  }

  /** As an informer: after 410 it starts again, from a list or with the initial events. */
  async #watch(client: string, random: Random, index: number): Promise<void> {
    const { signal } = this.#stop;
    const label = index % 3 === 2 ? ([LABEL, random.pick(HALVES)] as const) : undefined;
    for (let n = 0; !signal.aborted; n++, await sleep(MAX_PAUSE_MS)) {
      this.#watching.set(client, undefined);
      const list = random.below(2) === 0 ? await this.#list(client, {}) : undefined;
      const watch = new KeptWatch(this.api, COLLECTION, {
        name: `${client}.${n}`,
        prefix: PREFIX,
        label,
        start: list === undefined ? { type: 'initial' } : { type: 'after', revision: list.revision },
      });
      this.#watching.set(client, watch);
      await watch.run(WATCH_SECONDS[index % WATCH_SECONDS.length]!, signal);
      this.unexpected.push(...watch.faults);
      this.record.watches.push({ watch, end: performance.now() });
    }
  }
}

const secret = (name: string, value: string): object => ({
  metadata: { name, labels: labelsOf(name) },
  data: { value },
});

const noAnswer = (error: Error): Answer => ({ status: 0, headers: {}, body: error.message });

/** A write whose outcome is unknown never gets Retry-After. */
function outcomeOf(request: Request, { status, headers, body }: Answer): Outcome {
  if (status === 200 || status === 201)
    return request.type === 'put' ? { type: 'done', revision: revisionOf(JSON.parse(body)) } : { type: 'done' };
  const isRefused = (status >= 400 && status < 500) || headers['retry-after'] !== undefined;
  return { type: isRefused ? 'failed' : 'unknown' };
}
