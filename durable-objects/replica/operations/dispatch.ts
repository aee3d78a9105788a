/** Turns a table of typed handlers into functions from a request's bytes to those of its response. */
import { OPERATIONS, type ReplicaOperation } from '../../../src/protocol/wire/operations.ts';

type Table = typeof OPERATIONS;

/** `peer` is the replica that calls, or else a leader that the Worker could not reach, or 0. */
export type Handler<Context, Key extends keyof Table> = (
  context: Context,
  request: ReturnType<Table[Key]['request']['decode']>,
  peer: number,
) => Returned<Key> | Promise<Returned<Key>>;

type Returned<Key extends keyof Table> = Parameters<Table[Key]['response']['encode']>[1];

export type Handlers<Context, Keys extends keyof Table> = { readonly [Key in Keys]: Handler<Context, Key> };

export type Serve<Context> = (context: Context, body: Uint8Array, peer: number) => Promise<Uint8Array>;

/** The object serves these in any state. */
export type LifecycleOperation = 'join' | 'purge';
/** The object serves these itself while it runs, and they wait for no replay. */
export type GroupOperation = 'raft' | 'recover' | 'size' | 'status';
/** The same, but they read storage that may be damaged. */
export type ReportOperation = 'counts' | 'standing' | 'stats';
/** All others, so a new operation needs a handler in `operations.ts` unless it is named above. */
export type DriverOperation = Exclude<keyof Table, LifecycleOperation | GroupOperation | ReportOperation>;

/** Keyed by wire name. Both codecs come from `OPERATIONS`, so a handler cannot disagree with its callers. */
export function dispatchTable<Context, Keys extends keyof Table>(
  handlers: Handlers<Context, Keys>,
  leaderOf: (context: Context) => number,
): ReadonlyMap<string, Serve<Context>> {
  type Untyped = (context: Context, request: unknown, peer: number) => unknown;
  return new Map(
    (Object.entries(handlers) as [Keys, Untyped][]).map(([key, handle]) => {
      const { name, request, response } = OPERATIONS[key] as ReplicaOperation<never, unknown, unknown, unknown>;
      const serve: Serve<Context> = async (context, body, peer) => {
        const result = await handle(context, request.decode(body), peer);
        return response.encode(leaderOf(context), result);
      };
      return [name, serve];
    }),
  );
}
