/** Reads one replica's data at one revision, including the end of its log, without a quorum. It changes nothing. */
import {
  CompactedError,
  type GetResult,
  type Keyspace,
  type ListPage,
  type ListRequest,
  type StoredRecord,
  UnavailableError,
} from '../protocol/keyspace.ts';
import { decodeAnswer, decodeListAnswer } from '../protocol/messages.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { encodeViewList, type ReplicaView } from '../protocol/replica-view.ts';
import { resumedPage } from './resumed-page.ts';
import type { Route } from './route.ts';
import { WORKER } from './surroundings.ts';

const CALL_MS = 15_000;
const RETRIES = 3;
const RETRY_MS = 500;

const CAUSES: Readonly<Record<string, string>> = {
  malformed: 'it runs an earlier release',
  tooLarge: 'too much of its log is not applied yet; run "gunwale replicas recover" first',
  notReplica: 'it was removed, or has lost its storage',
  deleted: 'the cluster was deleted',
};

async function call(route: Route, id: number, operation: string, body: Uint8Array): Promise<Uint8Array> {
  for (let retries = 0; ; retries++) {
    const response = await route
      .link(id)
      .call(operation, body, CALL_MS)
      .then(decodeAnswer, (error: unknown) => void logPlatformError(`reading replica ${route.shard}/${id}`, error));
    if (response?.status === 'ok') return response.payload;
    if (response?.status === 'compacted') throw new CompactedError(response.revision);
    const status = response?.status ?? 'unreachable';
    if (status in CAUSES || retries === RETRIES)
      throw new UnavailableError(`replica ${id} cannot be read: ${CAUSES[status] ?? `it is ${status}`}`);
    await WORKER.sleep(RETRY_MS);
  }
}

/** Every read is at the view's revision, whatever consistency it asks for. Values are as stored, so maybe encrypted. */
export class ReplicaReader implements Pick<Keyspace, 'get' | 'list'> {
  readonly id: number;
  readonly view: ReplicaView;
  readonly #route: Route;

  private constructor(route: Route, id: number, view: ReplicaView) {
    this.id = id;
    this.view = view;
    this.#route = route;
  }

  /** Only for an id that the group has had: a first call would fix an object's location. */
  static async open(route: Route, id: number): Promise<ReplicaReader> {
    const payload = await call(route, id, 'openview', new Uint8Array(0));
    return new ReplicaReader(route, id, JSON.parse(new TextDecoder().decode(payload)) as ReplicaView);
  }

  list(request: ListRequest): Promise<ListPage> {
    return resumedPage(request, async (part) =>
      decodeListAnswer(await call(this.#route, this.id, 'listview', encodeViewList(this.view, part))),
    );
  }

  async get(keys: string[]): Promise<GetResult> {
    const records: (StoredRecord | undefined)[] = [];
    let policyRevision = 0;
    for (const key of keys) {
      // A replica takes a prefix without a final slash for one key.
      const page = await this.list({ prefix: key, limit: 1, consistency: { type: 'any' } });
      records.push(page.records.find((record) => record.key === key));
      policyRevision = page.policyRevision;
    }
    return { records, revision: this.view.revision, policyRevision };
  }
}
