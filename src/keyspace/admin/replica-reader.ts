/** Reads one replica's data at one revision, including the end of its log, without a quorum. It changes nothing. */

import {
  CompactedError,
  type GetResult,
  type Keyspace,
  type ListPage,
  type ListRequest,
  type StoredRecord,
  UnavailableError,
} from '../../protocol/storage/keyspace.ts';
import type { ReplicaView } from '../../protocol/storage/replica-view.ts';
import { OPERATIONS, type ReplicaOperation } from '../../protocol/wire/operations.ts';
import { type Route, tryCall } from '../routing/route.ts';
import { RUNTIME } from '../shared/dependencies.ts';
import { resumedPage } from '../shared/resumed-page.ts';

const CALL_MS = 15_000;
const RETRIES = 3;
const RETRY_MS = 500;

const CAUSES: Readonly<Record<string, string>> = {
  malformed: 'it runs an earlier release',
  tooLarge: 'too much of its log is not applied yet; run "gunwale replicas recover" first',
  notReplica: 'it was removed, or has lost its storage',
  deleted: 'the cluster was deleted',
};

async function read<Request, Result>(
  route: Route,
  id: number,
  operation: ReplicaOperation<Request, Result>,
  request: Request,
): Promise<Result> {
  for (let retries = 0; ; retries++) {
    const response = await tryCall(route, id, operation, request, CALL_MS);
    if (response?.status === 'ok') return response.result();
    if (response?.status === 'compacted') throw new CompactedError(response.revision);
    const status = response?.status ?? 'unreachable';
    if (status in CAUSES || retries === RETRIES)
      throw new UnavailableError(`replica ${id} cannot be read: ${CAUSES[status] ?? `it is ${status}`}`);
    await RUNTIME.sleep(RETRY_MS);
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
    return new ReplicaReader(route, id, await read(route, id, OPERATIONS.openView, undefined));
  }

  list(request: ListRequest): Promise<ListPage> {
    return resumedPage(request, (part) =>
      read(this.#route, this.id, OPERATIONS.listView, { view: this.view, request: part }),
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
