/** A client that watches one query, response after response, and records each as it came. */
import type { Random } from '../random.ts';
import type { ObjectReader } from './formats.ts';
import { decodeProtobufEvent } from './protobuf.ts';
import { headersOf, pathOf, type Query, readerOf, type Search } from './query.ts';
import { isTransient, type Json, RETRY_MS } from './target.ts';
import { type Connection, overHttp, overWebSocket, Rejection } from './transports.ts';
import type { Scene } from './writer.ts';

const INITIAL = { sendInitialEvents: true, resourceVersionMatch: 'NotOlderThan' };
const END_OF_INITIAL = 'k8s.io/initial-events-end';
/** A shorter watch gets no last bookmark. */
const TIMEOUT_SECONDS = 3;

/** The ways to begin. Each gets a revision that has been reached. */
export const STARTS = {
  exact: (resourceVersion: number): Search => ({ resourceVersion }),
  unset: (): Search => ({}),
  zero: (): Search => ({ resourceVersion: 0 }),
  'initial events': (): Search => INITIAL,
  'initial events, not older than': (resourceVersion: number): Search => ({ ...INITIAL, resourceVersion }),
  'no initial events': (): Search => ({ ...INITIAL, sendInitialEvents: false }),
};

export type Start = keyof typeof STARTS;

export interface WatchPlan extends Query {
  start: Start;
  hasBookmarks: boolean;
  usesWebSocket: boolean;
  /** `deprecated path` has `/watch/` in it. A slow reader stops reading until the writes of a round are over. */
  habit: 'steady' | 'deprecated path' | 'drops its connection' | 'slow reader' | 'times out';
}

interface Received {
  type: string;
  revision: number;
  /** Empty for a bookmark. */
  text: string;
  endsInitial: boolean;
}

export interface Recording {
  plan: WatchPlan;
  path: string;
  start: Start;
  /** The revision that `start` got. */
  from: number;
  isResumed: boolean;
  /** On the model's clock: when the request was sent, and when the response began. */
  sent: number;
  begun: number;
  transport?: Connection['transport'];
  events: Received[];
  /** What was wrong with the response, whatever the model holds. */
  defect?: string;
}

export class Watcher {
  readonly recordings: Recording[] = [];
  readonly #scene: Scene;
  readonly #random: Random;
  readonly #plan: WatchPlan;
  /** The revision to resume from. */
  #cursor: number | undefined;
  #stalled: PromiseWithResolvers<void> | undefined;
  #connection = new AbortController();
  #isStopped = false;

  constructor(scene: Scene, random: Random, plan: WatchPlan) {
    this.#scene = scene;
    this.#random = random;
    this.#plan = plan;
  }

  /** Whether a slow reader stalls at its next event. */
  setStalling(stalls: boolean): void {
    this.#stalled?.resolve();
    this.#stalled = stalls && this.#plan.habit === 'slow reader' ? Promise.withResolvers() : undefined;
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      const recording = this.#begin();
      this.#connection = new AbortController();
      try {
        await this.#read(recording);
      } catch (error) {
        if (error instanceof Rejection) recording.defect = error.message;
      }
      this.#connection.abort();
      if (recording.defect !== undefined) return;
      await this.#scene.target.pause(this.#random.below(recording.events.length === 0 ? 5 * RETRY_MS : RETRY_MS));
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.setStalling(false);
    this.#connection.abort();
  }

  /** A watcher that starts at an exact revision always resumes, so that it gets every event, whatever the timing. */
  #begin(): Recording {
    const { model } = this.#scene;
    const plan = this.#plan;
    const history = model.of(plan.subject);
    if (plan.start !== 'exact' && this.#random.below(2) === 0) this.#cursor = undefined;
    const isResumed = this.#cursor !== undefined;
    const start = isResumed ? 'exact' : plan.start;
    const from = this.#cursor ?? (start === 'exact' ? history.origin : history.floor());
    const isDeprecated = plan.habit === 'deprecated path' && !plan.subject.isCustom;
    const parameters = {
      ...STARTS[start](from),
      watch: isDeprecated ? undefined : true,
      allowWatchBookmarks: plan.hasBookmarks || undefined,
      timeoutSeconds: plan.habit === 'times out' ? TIMEOUT_SECONDS : undefined,
    };
    const path = pathOf(plan, parameters, isDeprecated ? '/watch' : '');
    const recording = { plan, path, start, from, isResumed, sent: model.tick(), begun: Infinity, events: [] };
    this.recordings.push(recording);
    return recording;
  }

  async #read(recording: Recording): Promise<void> {
    const { target, model } = this.#scene;
    const { plan, path, start } = recording;
    const request = { path, headers: headersOf(plan, false), format: plan.format, signal: this.#connection.signal };
    const { transport, frames } = await (plan.usesWebSocket ? overWebSocket : overHttp)(target, request);
    Object.assign(recording, { transport, begun: model.tick() });
    const reader = readerOf(plan);
    const limit = plan.habit === 'drops its connection' ? 1 + this.#random.below(30) : Infinity;
    // Initial events are in order of key, so only a bookmark tells where to resume after them.
    let canResume = start === 'exact' || start === 'no initial events';
    let count = 0;
    for await (const frame of frames) {
      const event = received(recording, reader, frame, count++ === 0);
      if (event === undefined) return;
      canResume ||= event.type === 'BOOKMARK';
      if (canResume) this.#cursor = event.revision;
      if (event.type === 'BOOKMARK' || event.text !== '') recording.events.push(event);
      if (count === limit) return;
      if (this.#stalled) await this.#stalled.promise;
    }
  }
}

/** Undefined for an error that a fault excuses. History is kept for the whole run, so nothing excuses a 410. */
function received({ plan }: Recording, reader: ObjectReader, frame: Buffer, isFirst: boolean): Received | undefined {
  try {
    const { type, object } =
      plan.format.encoding === 'protobuf' ? decodeProtobufEvent(frame) : JSON.parse(frame.toString());
    if (type === 'ERROR' && isTransient(object.code)) return undefined;
    if (type === 'ERROR') throw new Error(`${object.code} ${object.message}`);
    if (object.kind === 'Table' && object.columnDefinitions?.length > 0 !== isFirst)
      throw new Error('exactly the first event of a table must define its columns');
    const texts = reader.read(object);
    const { annotations }: Json = (object.rows?.[0]?.object ?? object).metadata;
    return {
      type,
      revision: Number(object.metadata.resourceVersion),
      text: type === 'BOOKMARK' ? '' : texts.join(' and '),
      endsInitial: annotations?.[END_OF_INITIAL] === 'true',
    };
  } catch (error) {
    throw new Rejection(`${error}, in the event ${JSON.stringify(frame.toString('latin1', 0, 300))}`);
  }
}
