/**
 * Every operation of a replica. Callers and handlers take their types from this table, so they cannot disagree, and an
 * operation without a handler does not compile. Names and bytes must not change, because consecutive releases call each other.
 */
import type { JoinRequest, JoinResponse, PurgeRequest, Tombstone } from '../groups/join.ts';
import type { Members, MembersRequest } from '../groups/members.ts';
import type { RecoverRequest, Standing } from '../groups/recovery.ts';
import { decodeGrants, decodeSeatRequest, encodeGrants, encodeSeatRequest } from '../services/seats.ts';
import type { ReplicaStats } from '../services/stats.ts';
import type { GetResult, PolicyChanges } from '../storage/keyspace.ts';
import { decodeConditional, decodeProposalHead, encodeConditional, encodeProposalHead } from '../storage/nearby.ts';
import { decodeViewList, encodeViewList, type ReplicaView } from '../storage/replica-view.ts';
import {
  decodeGet,
  decodeGetResponse,
  decodeList,
  decodeListResponse,
  decodePolicyResponse,
  decodeProposeResponse,
  decodeResponse,
  decodeWork,
  decodeWorkResponse,
  type Encoded,
  encodeGet,
  encodeList,
  encodeProposeResponse,
  encodeWork,
  encodeWorkResponse,
  type ListResponse,
  type ReplicaResponse,
} from './messages.ts';
import {
  BATCH,
  BYTES,
  FLAG,
  json,
  leaderless,
  NO_BODY,
  NUMBER,
  payload,
  prebuilt,
  type RequestCodec,
  type ResponseCodec,
  ROW_REQUEST,
} from './operation-codecs.ts';

/** The caller sends a `Request` and gets a `Result`. The handler takes a `Received` and returns a `Returned`. */
export interface ReplicaOperation<Request, Result, Received = unknown, Returned = never> {
  /** On the wire. */
  readonly name: string;
  /** It starts no election or timer, so an idle group stays idle. */
  readonly isPassive: boolean;
  readonly request: RequestCodec<Request, Received>;
  readonly response: ResponseCodec<Returned, Result>;
}

const declaring =
  (isPassive: boolean) =>
  <Request, Result, Received, Returned>(
    name: string,
    request: RequestCodec<Request, Received>,
    response: ResponseCodec<Returned, Result>,
  ): ReplicaOperation<Request, Result, Received, Returned> => ({ name, isPassive, request, response });

const [active, passive] = [declaring(false), declaring(true)];

const GET = { encode: encodeGet, decode: decodeGet };
const LIST = { encode: encodeList, decode: decodeList };
const RECORDS = prebuilt<Encoded<'get'>, GetResult>(decodeGetResponse);
const PAGE = prebuilt<Encoded<'list'>, ListResponse>(decodeListResponse);
const POLICY = prebuilt<Encoded<'policy'>, PolicyChanges>(decodePolicyResponse);
const OUTCOME = { encode: encodeProposeResponse, decode: decodeProposeResponse };

export const OPERATIONS = {
  get: active('get', GET, RECORDS),
  list: active('list', LIST, PAGE),
  /** What has changed in the policy after a revision. */
  policy: active('policy', NUMBER, POLICY),
  /** Rows of the controllers' outbox. */
  work: active(
    'work',
    { encode: encodeWork, decode: decodeWork },
    { encode: encodeWorkResponse, decode: decodeWorkResponse },
  ),
  /** The body is an encoded proposal, which goes into the log as it is. */
  propose: active('propose', BYTES, OUTCOME),
  proposeIf: active('proposeif', { encode: encodeConditional, decode: decodeConditional }, OUTCOME),

  // For a follower that is much nearer than the leader.
  nearbyGet: active('nearget', GET, RECORDS),
  nearbyList: active('nearlist', LIST, PAGE),
  nearbyPolicy: active('nearpolicy', NUMBER, POLICY),
  /** Waits for a proposal that is on its way to the leader. */
  outcome: active('outcome', { encode: encodeProposalHead, decode: decodeProposalHead }, OUTCOME),

  // What one replica has applied.
  passiveGet: passive('peekget', GET, RECORDS),
  passiveList: passive('peeklist', LIST, PAGE),
  /** Bodies of `passiveList`, and the whole responses to as many of them as fit. */
  passiveLists: passive('peeklists', BATCH, payload(BATCH)),
  passivePolicy: passive('peekpolicy', NUMBER, POLICY),
  /** The database's bytes. */
  size: passive('peeksize', NO_BODY, payload(json<number>())),
  /** The number of keys below each prefix. */
  counts: passive('peekcounts', json<readonly string[]>(), payload(json<number[]>())),
  stats: passive('peekstats', NO_BODY, payload(json<ReplicaStats>())),
  standing: passive('peekstanding', NO_BODY, leaderless<Standing>()),

  // One replica's whole log, without a quorum. A passive read would wait for a replay, which then never comes.
  openView: active('openview', NO_BODY, payload(json<ReplicaView>())),
  listView: active('listview', { encode: encodeViewList, decode: decodeViewList }, PAGE),

  /** Makes the leader notify the controllers. True: it checks the Telemetry object too. */
  remind: active('remind', FLAG, payload(NO_BODY)),
  /** Claims seats of priority levels. */
  seats: active(
    'seats',
    { encode: encodeSeatRequest, decode: decodeSeatRequest },
    payload({ encode: encodeGrants, decode: decodeGrants }),
  ),
  /** Deletes some compacted history, and some of the log up to an index. The result is whether none is left. */
  sweep: active('sweep', NUMBER, payload(FLAG)),
  members: active('members', json<MembersRequest>(), payload(json<Members>())),
  join: active('join', json<JoinRequest>(), leaderless<JoinResponse>()),
  purge: active('purge', json<PurgeRequest>(), leaderless<Tombstone>()),
  recover: active('recover', json<RecoverRequest>(), leaderless<null>()),
  /** For debugging and tests. */
  status: active('status', NO_BODY, payload(json<object>())),

  // Between the replicas of a group, which own these formats.
  /** A frame of messages in each direction. Only a rejection has a head. */
  raft: active('raft', BYTES, prebuilt<Uint8Array, Uint8Array>(BYTES.decode)),
  /** A chunk of a state transfer. */
  state: active('state', BYTES, payload(BYTES)),
  /** A copy of a row that is corrupt in the caller. Empty if there is none. */
  row: active('row', ROW_REQUEST, payload(BYTES)),
} as const;

const BY_NAME = new Map(Object.values(OPERATIONS).map((operation) => [operation.name, operation]));

/** Undefined if this release has no such operation. */
export const operationNamed = (name: string): Pick<ReplicaOperation<never, unknown>, 'isPassive'> | undefined =>
  BY_NAME.get(name);

export interface TypedResponse<Result> extends ReplicaResponse {
  /** Decodes the payload of a response that is `ok`. */
  result(): Result;
}

export function responseTo<Result>(
  { response }: ReplicaOperation<never, Result>,
  bytes: Uint8Array,
): TypedResponse<Result> {
  const { status, leader, revision, payload: rest } = decodeResponse(bytes);
  return { status, leader, revision, payload: rest, result: () => response.decode(rest) };
}

/** Sends the bytes of a call, and rejects if there is no response in time. */
export interface Caller {
  call(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
}

/** It has no `=`, because earlier releases read the id from after the first one. */
const REMEMBERED = 'remembered&';

/**
 * `suspect` is a leader that the caller could not reach. A follower then forwards the call, or starts an election.
 * `isRemembered`: only an earlier call has failed, which is no reason for an election.
 */
export const withSuspect = (name: string, suspect: number, isRemembered = false): string =>
  suspect === 0 ? name : `${name}?${isRemembered ? REMEMBERED : ''}suspect=${suspect}`;

export const isSuspectRemembered = (query = ''): boolean => query.startsWith(REMEMBERED);

export async function call<Request, Result>(
  link: Caller,
  operation: ReplicaOperation<Request, Result>,
  request: NoInfer<Request>,
  timeoutMs: number,
  suspect = 0,
): Promise<TypedResponse<Result>> {
  const body = operation.request.encode(request);
  return responseTo(operation, await link.call(withSuspect(operation.name, suspect), body, timeoutMs));
}
