/**
 * Writes the objects. Each has one writer, and each write is conditional and carries a token. So a write whose outcome is
 * unknown can be repeated until the outcome is known, and at most one of its attempts is ever applied.
 */
import type { Random } from '../random.ts';
import type { Coverage } from './coverage.ts';
import type { Model, State, Write } from './model.ts';
import { collectionPath, NAMESPACES, type Subject, type Version } from './subjects.ts';
import { type CallOptions, call, type Json, succeed, type Target } from './target.ts';

export const TOKEN = 'watches.test/token';
/** The same in each namespace. `o-1` is a prefix of others. */
export const NAMES = ['o-1', 'o-10', 'o-11', 'o-2', 'o-3', 'o-4', 'o-5', 'o-6', 'o-7', 'o-8', 'o-9'] as const;

/** What writers, watchers and listers share. */
export interface Scene {
  target: Target;
  model: Model;
  coverage: Coverage;
}

/** The response to a delete names no revision. It is above `floor`. */
type Deletion = Omit<Write, 'revision'> & { before: State; floor: number };

/** Each write adds up to two bytes to `paddingBytes`. */
export function writersOf(scene: Scene, random: Random, subject: Subject, paddingBytes = 0): Writer[] {
  return (subject.namespaced ? NAMESPACES : ['']).flatMap((namespace, i) =>
    NAMES.slice(0, i === 0 ? undefined : 3).map(
      (name) => new Writer(scene, random.fork(), subject, { namespace, name }, paddingBytes),
    ),
  );
}

export class Writer {
  readonly #scene: Scene;
  readonly #random: Random;
  readonly #subject: Subject;
  readonly #key: Pick<State, 'namespace' | 'name'>;
  readonly #paddingBytes: number;
  readonly #deletions: Deletion[] = [];
  #state: State | undefined;
  #revision = 0;
  /** An attempt to create the object may still be on its way, and would succeed after a deletion. */
  #mustStay = false;

  constructor(
    scene: Scene,
    random: Random,
    subject: Subject,
    key: Pick<State, 'namespace' | 'name'>,
    paddingBytes: number,
  ) {
    this.#scene = scene;
    this.#random = random;
    this.#subject = subject;
    this.#key = key;
    this.#paddingBytes = paddingBytes;
  }

  /** Makes `count` writes, in bursts that are spread over about `ms`. */
  async run(count: number, ms: number): Promise<void> {
    const random = this.#random;
    for (let i = 0; i < count; i++) {
      // Few distinct pauses, so that many writers go on at once and their events share batches.
      await this.#scene.target.pause(random.below(3) * Math.ceil(ms / count));
      const version = random.pick(this.#subject.versions.filter(({ write }) => write));
      const [state, deletes, losesResponse] = [this.#nextState(), random.below(6) === 0, random.below(12) === 0];
      if (this.#state !== undefined && deletes && !this.#mustStay) await this.#delete(version, losesResponse);
      else await this.#put(version, state, losesResponse);
    }
  }

  /** Finds the revision of each deletion: the first that no other write has, and at which a list lacks the object. */
  async resolveDeletions(): Promise<void> {
    const { model, target } = this.#scene;
    const { namespace, name } = this.#key;
    const path = `${collectionPath(this.#subject, this.#subject.versions[0]!, namespace)}?fieldSelector=metadata.name%3D${name}`;
    for (const { floor, ...deletion } of this.#deletions.splice(0)) {
      const existsAt = async (revision: number): Promise<boolean> => {
        const { items } = await succeed(target, `${path}&resourceVersionMatch=Exact&resourceVersion=${revision}`);
        return items.some((item: Json) => item.metadata.annotations[TOKEN] === deletion.before.token);
      };
      let revision = floor + 1;
      while (model.isTaken(revision) || (await existsAt(revision))) revision++;
      model.add(this.#subject, { ...deletion, revision });
    }
  }

  #nextState(): State {
    const random = this.#random;
    const previous = this.#state;
    const change = (old: string | undefined, ...values: string[]): string => {
      const value = random.pick(['', ...values]);
      return random.below(2) === 0 ? (old ?? value) : value;
    };
    const labels = {
      color: change(previous && (previous.labels.color ?? ''), 'red', 'green', 'blue'),
      rank: change(previous && (previous.labels.rank ?? ''), '1', '2', '10'),
    };
    return {
      ...this.#key,
      labels: Object.fromEntries(Object.entries(labels).filter(([, value]) => value !== '')),
      token: String(random.below(2 ** 32)),
      node: change(previous?.node, 'n1', 'n2'),
      owner: change(previous?.owner, 'ann', 'bob'),
      padding: 'x'.repeat(this.#paddingBytes + random.below(3)),
    };
  }

  async #put(version: Version, after: State, losesResponse: boolean): Promise<void> {
    const { model, target } = this.#scene;
    const { name, labels, token, node, owner, padding } = after;
    const before = this.#state;
    const metadata = before
      ? { resourceVersion: String(this.#revision), labels: { color: null, rank: null, ...labels } }
      : { name, labels };
    const patch = {
      apiVersion: version.apiVersion,
      kind: this.#subject.kind,
      metadata: { ...metadata, annotations: { [TOKEN]: token } },
      ...version.write!({ node: node || null, owner: owner || null, padding: padding || null }),
      ...(this.#subject.kind === 'Event' && { involvedObject: { namespace: after.namespace } }),
    };
    const sent = model.tick();
    const { object, isUnknown } = before
      ? await this.#send(this.#path(version), { method: 'PATCH', body: patch }, losesResponse, 409)
      : await this.#send(this.#path(version, ''), { method: 'POST', body: withoutNulls(patch) }, losesResponse, 409);
    const stored = object ?? (await succeed(target, this.#path(version)));
    if (stored.metadata.annotations[TOKEN] !== token)
      throw new Error(`${this.#path(version)} lacks the write ${token}`);
    this.#mustStay ||= isUnknown && before === undefined;
    this.#state = after;
    this.#revision = Number(stored.metadata.resourceVersion);
    model.add(this.#subject, { revision: this.#revision, before, after, sent, acknowledged: model.tick() });
  }

  async #delete(version: Version, losesResponse: boolean): Promise<void> {
    const { model } = this.#scene;
    const [floor, sent] = [model.revision, model.tick()];
    const body = { preconditions: { resourceVersion: String(this.#revision) } };
    await this.#send(this.#path(version), { method: 'DELETE', body }, losesResponse, 404);
    this.#deletions.push({ before: this.#state!, after: undefined, floor, sent, acknowledged: model.tick() });
    this.#state = undefined;
  }

  /** No `object` means that the write got the status `applied`, because an attempt with unknown outcome had been applied. */
  async #send(
    path: string,
    options: CallOptions,
    losesResponse: boolean,
    applied: number,
  ): Promise<{ object?: Json; isUnknown: boolean }> {
    const { target, coverage } = this.#scene;
    // This attempt races with the next, and nobody learns its outcome.
    if (losesResponse)
      void target
        .fetch(path, options)
        .then((response) => response.text())
        .catch(() => undefined);
    const { status, body, wasRepeated } = await call(target, path, options);
    const isUnknown = losesResponse || wasRepeated;
    coverage.count('writes');
    if (isUnknown) coverage.count('writes with an unknown outcome');
    if (status < 300) return { object: body, isUnknown };
    if (status === applied && isUnknown) return { isUnknown };
    throw new Error(`${options.method} ${path}: ${status} ${body.message}`);
  }

  #path(version: Version, name = `/${this.#key.name}`): string {
    return collectionPath(this.#subject, version, this.#key.namespace) + name;
  }
}

const withoutNulls = (value: object): object => JSON.parse(JSON.stringify(value, (_, each) => each ?? undefined));
