/** What an error response means to a controller. No other file of the controllers reads a status code or reason. */

import { DENIED_HEADER } from '../../apiserver/authn/loopback.ts';
import { at, objects, text } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';

/** `terminating` is about the namespace. `rejected` is everything else, and every denial by admission. */
export type ErrorKind = 'gone' | 'exists' | 'conflict' | 'throttled' | 'terminating' | 'rejected';

const BY_REASON: ReadonlyMap<string, ErrorKind> = new Map([
  ['NotFound', 'gone'],
  ['AlreadyExists', 'exists'],
  ['Conflict', 'conflict'],
]);
const BY_CODE: Readonly<Record<number, ErrorKind>> = { 404: 'gone', 409: 'conflict', 429: 'throttled' };
const MAX_TEXT = 200;

export class ApiError extends Error {
  readonly code: number;
  readonly kind: ErrorKind;
  /** The fields that the server's own validation rejected. */
  readonly invalidFields: readonly string[];

  /** The code alone decides the kind only where admission has no say, as for a read. */
  constructor(
    code: number,
    message: string,
    kind = BY_CODE[code] ?? 'rejected',
    invalidFields: readonly string[] = [],
  ) {
    super(message);
    this.code = code;
    this.kind = kind;
    this.invalidFields = invalidFields;
  }

  /** For a controller that gives up after other errors. */
  get isTransient(): boolean {
    return this.kind !== 'gone' && (this.code in BY_CODE || this.code >= 500);
  }

  /** A write may have been applied. */
  get isTimeout(): boolean {
    return this.code === 504;
  }

  /** Of a continue token. */
  get isExpired(): boolean {
    return this.code === 410;
  }

  /** The server has no such resource or verb. */
  get isUnsupported(): boolean {
    return this.kind === 'gone' || this.code === 405;
  }
}

/** For a controller that finds by itself that it has lost a race. */
export const conflictError = (message: string): ApiError => new ApiError(409, message);
export const goneError = (message: string): ApiError => new ApiError(404, message);

function parseStatus(body: string): JsonObject | undefined {
  try {
    const status = JSON.parse(body) as JsonValue;
    return isObject(status) ? status : undefined;
  } catch {
    return undefined;
  }
}

/** An aggregated server does not mark denials, but they seldom have the details of its own errors. */
function kindOf({ reason, details }: JsonObject, causes: readonly JsonObject[]): ErrorKind {
  if (causes.some((cause) => cause.reason === 'NamespaceTerminating')) return 'terminating';
  if (reason === 'TooManyRequests') return 'throttled';
  return (isObject(details) && BY_REASON.get(text(reason))) || 'rejected';
}

export async function errorOfResponse(method: string, response: Response): Promise<ApiError> {
  const body = await response.text();
  const status = parseStatus(body);
  const message = status === undefined ? body.slice(0, MAX_TEXT) : text(status.message);
  if (response.headers.has(DENIED_HEADER)) return new ApiError(response.status, message, 'rejected');
  if (status === undefined || method === 'GET') return new ApiError(response.status, message);
  const causes = objects(at(status, 'details', 'causes'));
  const fields = status.reason === 'Invalid' ? causes.flatMap(({ field }) => text(field) || []) : [];
  return new ApiError(response.status, message, kindOf(status, causes), fields);
}

export const failedAs = (error: unknown, kind: ErrorKind): boolean => error instanceof ApiError && error.kind === kind;

export const isRejection = (error: unknown): error is ApiError & { kind: 'rejected' } => failedAs(error, 'rejected');

/** Another writer came first, so the decision has to be made again. */
export const isLostRace = (error: unknown): boolean => failedAs(error, 'conflict') || failedAs(error, 'exists');
