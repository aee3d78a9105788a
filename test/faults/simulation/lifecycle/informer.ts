import { crc32 } from 'node:zlib';
import type { Keyspace, StoredRecord, WatchEvent } from '../../../../src/protocol/storage/keyspace.ts';
import { Violation } from '../world.ts';
import { difference, type History, type Objects, objectsOf, type Timeline } from './history.ts';
import type { Site } from './site.ts';

/** Lists and then watches a prefix, as client-go does, and checks all that it is shown. */
export class Informer {
  readonly prefix: string;
  readonly #site: Site;
  readonly #history: History;
  #cache: Objects = new Map();
  /** The revision of its list, and that up to which it has seen everything. */
  #listed: number | undefined;
  #through = 0;
  /** The timelines that contradict what it has seen since the list. */
  #excluded = new Set<Timeline>();

  constructor(site: Site, history: History, prefix: string) {
    this.#site = site;
    this.#history = history;
    this.prefix = prefix;
  }

  /** Empty once it shows the present state. */
  get lag(): string {
    return difference(this.#cache, this.#history.current.objects(this.prefix));
  }

  /** Never returns. After an error or a crash it resumes from the last revision. */
  async follow(keyspace: () => Keyspace): Promise<never> {
    for (;;) {
      if (this.#listed === undefined) await this.#list(keyspace());
      const request = { prefix: this.prefix, start: { type: 'after', revision: this.#through } } as const;
      const stream = await keyspace().watch(request, new AbortController().signal);
      for (let events = await stream.next(); events; events = await stream.next())
        for (const event of events) this.#see(event);
    }
  }

  async #list(keyspace: Keyspace): Promise<void> {
    const query = { prefix: this.prefix, limit: this.#site.world.pick([0, 5]) };
    let page = await keyspace.list({ ...query, consistency: { type: 'linearizable' } });
    const { revision } = page;
    const records = [...page.records];
    while (page.more) {
      page = await keyspace.list({ ...query, after: records.at(-1)!.key, consistency: { type: 'exact', revision } });
      records.push(...page.records);
    }
    this.#cache = objectsOf(records);
    this.#listed = this.#through = revision;
    this.#excluded = new Set();
    this.#require((timeline) => {
      const detail = difference(this.#cache, timeline.objects(this.prefix, revision));
      return detail && `lists: ${this.prefix} at ${revision} ${detail}`;
    });
  }

  #see(event: WatchEvent): void {
    if (event.type === 'compacted' || event.type === 'future') {
      this.#site.count('watch ended with 410');
      this.#listed = undefined;
      return;
    }
    const record = 'record' in event ? event.record : undefined;
    const revision = 'record' in event ? event.record.modRevision : event.revision;
    const deleted = event.type === 'deleted';
    this.#require((timeline) => this.#fault(timeline, revision, record, deleted));
    this.#through = Math.max(this.#through, revision);
    if (record && deleted) this.#cache.delete(record.key);
    else if (record) this.#cache.set(record.key, crc32(record.value));
  }

  #fault(timeline: Timeline, revision: number, record: StoredRecord | undefined, deleted: boolean): string {
    const name = `${this.prefix} from ${this.#listed}`;
    const crossed = timeline.barriers.find(({ from, to }) => this.#listed! <= from && revision > to);
    if (crossed) return `watch without 410: ${name} gets to ${revision} across a ${crossed.what}`;
    const next = timeline.changes.find(
      (change) => change.revision > this.#through && change.key.startsWith(this.prefix),
    );
    const matches = record
      ? next?.revision === revision && next.key === record.key && next.checksum === (deleted ? 0 : crc32(record.value))
      : (next?.revision ?? Infinity) > revision;
    if (matches && revision <= timeline.revision) return '';
    return `watches: ${name} shows ${record?.key ?? 'progress'} at ${revision}, but next is ${next?.key} at ${next?.revision}`;
  }

  /** Members that a recovery left behind may serve it, so one timeline that agrees is enough. */
  #require(faultIn: (timeline: Timeline) => string): void {
    const { timelines } = this.#history;
    let last = '';
    for (const timeline of timelines.filter((each) => !this.#excluded.has(each))) {
      const fault = faultIn(timeline);
      if (fault) this.#excluded.add(timeline);
      last = fault || last;
    }
    if (this.#excluded.size === timelines.length) throw new Violation(last);
  }
}
