/** Reads the records that a namespace's routes are made of, within a limit, and makes the routes. */
import { createHash } from 'node:crypto';
import type { KubeObject } from '../../machinery/api/object.ts';
import { estimateValues } from '../../machinery/codec/limits.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { ingressClassOf, isEdgeClass, SERVICE_LABEL } from '../../machinery/meta/ingress.ts';
import type { StoredRecord } from '../../protocol/storage/keyspace.ts';
import { allocate, spend, temporary } from '../../util/work-meter.ts';
import type { Budget } from './budgets.ts';
import { Page } from './page.ts';
import { MAX_ROUTE_BYTES, MAX_RULES, ruleCountOf, TOO_LARGE } from './plan.ts';
import { type Services, summarizeService } from './services.ts';

/** A read of this size needs no reservation, so that a flood of visitors cannot keep changed rules from taking effect. */
const UNRESERVED_BYTES = 256 << 10;
/** Memory of a record besides its value, and of a decoded value. */
const [RECORD_BYTES, VALUE_BYTES] = [600, 32];

/** It is kept like routes, so that the previous routes end and the records are not read for each request. */
export class TooLarge extends Page {
  constructor() {
    super(503, `T${TOO_LARGE.slice(1)}.`);
  }
}

/** Holds the records of one read under the memory budget. */
export class RecordHolder {
  readonly #budget: Budget;
  readonly #end = new AbortController();
  #bytes = 0;
  #covered = UNRESERVED_BYTES;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  /** Throws {@link TooLarge}, or 429. */
  async collect(records: AsyncIterable<StoredRecord>): Promise<StoredRecord[]> {
    const all: StoredRecord[] = [];
    for await (const record of records) {
      const bytes = Math.max(record.value.length, RECORD_BYTES);
      this.#bytes += bytes;
      if (this.#bytes > MAX_ROUTE_BYTES) throw new TooLarge();
      if (this.#bytes > this.#covered) {
        const more = Math.max(this.#bytes - this.#covered, UNRESERVED_BYTES);
        this.#budget.reserve(more, this.#end.signal);
        this.#covered += more;
      }
      all.push(record);
    }
    return all;
  }

  release(): void {
    this.#end.abort();
  }
}

/** Equal for the same records. */
export const versionOf = (records: readonly StoredRecord[]): string =>
  createHash('sha256')
    .update(
      records
        .map(({ key, modRevision }) => `${key} ${modRevision}`)
        .sort()
        .join(),
    )
    .digest('hex');

function decoded(record: StoredRecord): KubeObject {
  spend(record.value.length);
  allocate(record.value.length + VALUE_BYTES * estimateValues(record.value));
  return decodeStored(record);
}

/** Those of the edge's classes. */
export function servedIngresses(records: readonly StoredRecord[], classes: readonly StoredRecord[]): KubeObject[] {
  const byName = new Map(classes.map(decoded).map((each) => [each.metadata.name, each]));
  let count = 0;
  return records.flatMap((record) => {
    const ingress = decoded(record);
    if (!isEdgeClass(ingressClassOf(ingress), byName.get(ingressClassOf(ingress)))) return [];
    count += ruleCountOf(ingress);
    if (count > MAX_RULES) throw new TooLarge();
    return [ingress];
  });
}

export function servicesOf(records: readonly StoredRecord[], slices: readonly StoredRecord[], range: string): Services {
  const slicesOf = Map.groupBy(slices, ({ meta }) => meta.labels[SERVICE_LABEL]);
  return new Map(
    records.map((record) => {
      const objects = temporary(() => {
        const service = decoded(record);
        return { service, slices: (slicesOf.get(service.metadata.name) ?? []).map(decoded) };
      });
      return [objects.service.metadata.name!, summarizeService(objects.service, objects.slices, range)];
    }),
  );
}
