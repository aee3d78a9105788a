/**
 * For `gunwale start` only: tells the launcher whose code is running. A process that hangs can no longer say so, so each change of cluster is written
 * to the output beforehand: when a request begins, and when its body or a storage call returns.
 */

import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { ReplayableRequest } from '../apiserver/request/replayable.ts';
import { CLUSTER_NAME } from '../apiserver/tenants/cluster-resource.ts';
import { clusterNameOf } from '../apiserver/tenants/resolve.ts';
import { intercept, partsOf } from '../keyspace/shared/view.ts';
import { LOCAL_INGRESS_DOMAIN, labelBelow } from '../machinery/meta/ingress.ts';
import { FIRST_RUNNING } from '../protocol/services/launcher.ts';
import type { Store, WatchStream } from '../protocol/storage/keyspace.ts';
import { sleep } from '../util/delay.ts';
import { observer } from './observer.ts';

type Note = () => void;
type Serve = (request: ClientRequest) => Promise<Response>;

/** The note runs before the caller continues. */
function noting<T>(result: Promise<T>, note: Note): Promise<T> {
  note();
  result.then(note, note);
  return result;
}

/** An application's path names no cluster, and its host does so only by uid. The first storage call tells the name. */
function nameOf(url: string): string {
  if (labelBelow(url.split('/', 3)[2] ?? '', LOCAL_INGRESS_DOMAIN) !== undefined) return '';
  return clusterNameOf(url, 'localhost') ?? 'default';
}

export class RunningCluster {
  readonly #report: (name: string) => void;
  readonly #isAlone: boolean;
  #name = FIRST_RUNNING;
  /** The cluster of the first request in this turn of the event loop. */
  #first: string | undefined;

  /** Unless this is the only isolate that reports, it cannot know what was reported last and repeats itself. */
  constructor(report: (name: string) => void, isAlone: boolean) {
    this.#report = report;
    this.#isAlone = isAlone;
    observer.keyspace = (name, keyspace) => this.#keyspace(name, keyspace);
  }

  note(name: string): void {
    if (name === this.#name && this.#isAlone) return;
    this.#name = name;
    this.#report(CLUSTER_NAME.test(name) ? name : '');
  }

  serve(request: ClientRequest, serve: Serve): Promise<Response> {
    const name = nameOf(request.url);
    if (this.#first === undefined) queueMicrotask(this.#endTurn);
    this.#first ??= name;
    // The requests of one batch would advance in lockstep, and the last would be blamed.
    if (name !== this.#first) return sleep(0).then(() => this.serve(request, serve));
    return serve(this.begin(name, request));
  }

  /** Returns the request to serve in its place. */
  begin(name: string, request: ClientRequest): ClientRequest {
    this.note(name);
    return request.method === 'GET' ? request : new NotingRequest(request, () => this.note(name));
  }

  readonly #endTurn = (): void => {
    this.#first = undefined;
  };

  #keyspace(name: string, inner: Store): Store {
    const note = (): void => this.note(name);
    const streamOf = (stream: WatchStream): WatchStream => ({
      next: () => noting(stream.next(), note),
      progress: () => stream.progress(),
      close: () => stream.close(),
    });
    const { records, policy, outbox } = intercept(partsOf(inner), (call) => noting(call(), note));
    const watch: Store['watch'] = (request, signal) => records.watch(request, signal).then(streamOf);
    return { ...records, ...policy, ...outbox, watch };
  }
}

class NotingRequest extends ReplayableRequest {
  readonly #note: Note;

  constructor(request: ClientRequest, note: Note) {
    super(request);
    this.#note = note;
  }

  override arrayBuffer(): Promise<ArrayBuffer> {
    return noting(super.arrayBuffer(), this.#note);
  }

  /** It stays the runtime's own stream, which a proxied upload needs to keep its length. */
  override get body(): ClientRequest['body'] {
    const [body, note] = [super.body, this.#note];
    async function* chunks(this: ReadableStream): AsyncGenerator<unknown> {
      for await (const chunk of this.values()) {
        note();
        yield chunk;
      }
      note();
    }
    return body && Object.defineProperty(body, Symbol.asyncIterator, { value: chunks, configurable: true });
  }
}
