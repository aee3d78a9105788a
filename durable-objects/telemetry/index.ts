import { AUDIT_ERRORS, type MetricsReport } from '../../src/protocol/telemetry.ts';
import { AuditQueue, type AuditTarget } from './audit-queue.ts';
import { Documents } from './documents.ts';
import { MetricsStore } from './metrics-store.ts';

const PURGED = 'purged';

/** Holds what must outlive a Worker isolate but needs no consensus: metric totals and undelivered audit events. */
export class TelemetryObject {
  readonly #storage: DurableObjectStorage;
  readonly #connect: () => Promise<AuditTarget>;
  readonly #metrics: MetricsStore;
  readonly #queue: AuditQueue;
  #purged: boolean;

  constructor({ storage }: DurableObjectState, connect: () => Promise<AuditTarget>) {
    const documents = new Documents(storage.kv);
    this.#storage = storage;
    this.#purged = storage.kv.get(PURGED) === true;
    this.#connect = connect;
    this.#metrics = new MetricsStore(documents);
    this.#queue = new AuditQueue(documents, (plugin, count) => {
      console.error(`${count} audit events were lost (${plugin})`);
      this.#metrics.increment([AUDIT_ERRORS, plugin, [count]], Date.now());
    });
  }

  async fetch(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname === '/v1/activity') return Response.json(this.#metrics.activity(Date.now()));
    if (pathname === '/v1/purge') await this.#purge();
    else if (this.#purged) return new Response(null, { status: pathname === '/v1/scrape' ? 410 : 200 });
    else if (pathname === '/v1/audit') {
      this.#queue.push(await request.json<string[]>(), Date.now());
      if ((await this.#storage.getAlarm()) === null) await this.#schedule();
    } else if (pathname === '/v1/report' || pathname === '/v1/scrape') {
      this.#metrics.report(await request.json<MetricsReport>(), Date.now());
    } else return new Response(`unknown operation ${pathname}`, { status: 404 });
    return pathname === '/v1/scrape' ? Response.json(this.#metrics.totals(Date.now())) : new Response();
  }

  async alarm(): Promise<void> {
    await this.#queue.deliver(this.#connect, Date.now());
    await (this.#purged ? this.#purge() : this.#schedule());
  }

  /** Leaves a tombstone, because isolates report for some seconds after their last request. */
  async #purge(): Promise<void> {
    this.#purged = true;
    await this.#storage.deleteAlarm();
    await this.#storage.deleteAll();
    this.#storage.kv.put(PURGED, true);
  }

  async #schedule(): Promise<void> {
    const { delay } = this.#queue;
    if (delay !== undefined) await this.#storage.setAlarm(Date.now() + delay + 1);
  }
}
