import { LOST_ALARM_MS } from '../../src/protocol/edge.ts';
import { CREATION_PATH, type CreationRequest } from '../../src/protocol/groups/creation.ts';
import { logLimited } from '../../src/protocol/platform-errors.ts';
import { generationOfName, isStandIn, tenantOfName } from '../../src/protocol/services/loops-object.ts';
import { AUDIT_ERRORS, type MetricsReport } from '../../src/protocol/services/telemetry.ts';
import { LEDGER_NAME } from '../../src/protocol/services/usage.ts';
import { AuditQueue, type AuditTarget } from './audit-queue.ts';
import { Documents } from './documents.ts';
import { Ledger } from './ledger.ts';
import { type MeterLink, takeReading } from './meter.ts';
import { MetricsStore } from './metrics-store.ts';

const PURGED = 'purged';

/**
 * Holds what must outlive a Worker isolate but needs no consensus: a cluster's metric totals, usage, undelivered audit
 * events and the record of its creation. One object of this class is the deployment's usage ledger instead.
 */
export class TelemetryObject {
  readonly #storage: DurableObjectStorage;
  readonly #connect: () => Promise<AuditTarget>;
  readonly #link: MeterLink | undefined;
  readonly #uid: string;
  readonly #ledger: Ledger | undefined;
  readonly #metrics: MetricsStore;
  /** After the purge, in the tombstone: isolates report for some seconds after their last request. */
  readonly #remains: MetricsStore;
  readonly #queue: AuditQueue;
  readonly #isSpare: boolean;
  #purged: boolean;
  #inAlarm = false;

  constructor({ storage, id }: DurableObjectState, connect: () => Promise<AuditTarget>, link?: MeterLink) {
    const { kv } = storage;
    const documents = new Documents(kv);
    this.#storage = storage;
    this.#purged = kv.get(PURGED) !== undefined;
    this.#connect = connect;
    const generation = generationOfName(id.name!) || undefined;
    this.#link = link && { ...link, record: (reading) => link.record({ ...reading, generation }) };
    this.#isSpare = isStandIn(id.name!);
    this.#uid = tenantOfName(id.name!);
    this.#ledger = id.name === LEDGER_NAME ? new Ledger(kv) : undefined;
    this.#metrics = new MetricsStore(documents);
    this.#remains = new MetricsStore({
      get: <T>() => (kv.get(PURGED) === true ? undefined : kv.get<T>(PURGED)),
      put: (_, value) => kv.put(PURGED, value),
    });
    this.#queue = new AuditQueue(documents, (plugin, count) => {
      logLimited('audit', `${count} audit events were lost (${plugin})`);
      this.#metrics.increment([AUDIT_ERRORS, plugin, [count]], Date.now());
    });
  }

  async fetch(request: Request): Promise<Response> {
    if (this.#ledger !== undefined) return this.#ledger.fetch(request);
    const { pathname } = new URL(request.url);
    if (pathname === CREATION_PATH) return Response.json(this.#creation(await request.json()));
    if (pathname === '/v1/activity') return Response.json(this.#metrics.activity(Date.now()));
    if (pathname === '/v1/purge') await this.#purge();
    else if (pathname === '/v1/audit') await this.#enqueue(await request.json());
    else if (pathname === '/v1/report' || pathname === '/v1/scrape') await this.#report(await request.json());
    else return new Response(`unknown operation ${pathname}`, { status: 404 });
    if (pathname !== '/v1/scrape') return new Response();
    return this.#purged ? new Response(null, { status: 410 }) : Response.json(this.#metrics.totals(Date.now()));
  }

  async alarm(): Promise<void> {
    this.#inAlarm = true;
    await Promise.all([
      this.#queue.deliver(this.#connect, Date.now()),
      this.#link && takeReading(this.#uid, this.#metrics, this.#link, Date.now()),
    ]).finally(() => {
      this.#inAlarm = false;
    });
    // No deletion knows of a spare.
    if (this.#isSpare && this.#queue.delay === undefined) await this.#storage.deleteAll();
    else await (this.#purged ? this.#erase() : this.#schedule(this.#queue.delay));
  }

  /** A reading of the replicas also proves a creation, which covers the clusters of earlier releases. */
  #creation({ shard, record }: CreationRequest): boolean {
    const key = `created/${shard}`;
    if (this.#storage.kv.get(key) !== undefined) return true;
    if (record) this.#storage.kv.put(key, true);
    return record ?? (shard === 'main' && this.#metrics.usage()?.footprint !== undefined);
  }

  async #enqueue(events: string[]): Promise<void> {
    if (this.#purged) return;
    this.#queue.push(events, Date.now());
    await this.#schedule(this.#queue.delay);
  }

  async #report(report: MetricsReport): Promise<void> {
    if (!this.#purged) {
      const dueAt = this.#metrics.report(report, Date.now());
      if (dueAt !== undefined) await this.#schedule(undefined, dueAt);
    } else if (report.usage !== undefined) {
      this.#remains.report({ ...report, increments: [], gauges: [], activity: [] }, Date.now());
      await this.#sendLastTraffic();
    }
  }

  async #purge(): Promise<void> {
    await this.#erase();
    await this.#sendLastTraffic();
  }

  /** Nothing is awaited before the tombstone is written, so that no report finds the storage empty. */
  async #erase(): Promise<void> {
    const remains = (this.#purged ? this.#remains : this.#metrics).usageOnly(Date.now());
    this.#purged = true;
    const deletions = [this.#storage.deleteAlarm(), this.#storage.deleteAll()];
    this.#storage.kv.put(PURGED, remains ?? true);
    await Promise.all(deletions);
  }

  async #sendLastTraffic(): Promise<void> {
    const traffic = this.#remains.usage()?.traffic;
    if (traffic !== undefined) await this.#link?.record({ uid: this.#uid, traffic });
  }

  /** An earlier alarm stays unless it is lost, because setting one is billed as a row. A running alarm schedules the next itself. */
  async #schedule(auditDelay: number | undefined, readingAt = this.#metrics.usage()?.dueAt): Promise<void> {
    const now = Date.now();
    const at = Math.min(now + (auditDelay ?? Infinity), (this.#link && readingAt) ?? Infinity);
    if (at === Infinity || this.#inAlarm) return;
    const [next, current] = [Math.max(at, now) + 1, await this.#storage.getAlarm()];
    if (current === null || current > next || current < now - LOST_ALARM_MS) await this.#storage.setAlarm(next);
  }
}
