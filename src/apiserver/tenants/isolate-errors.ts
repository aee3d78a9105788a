import { StatusError, serviceUnavailable } from '../../machinery/status/status.ts';

/** The platform ended a request in a cluster's own isolate. */
export class IsolateLimitError extends StatusError {}

/** The 503 for a call of a cluster's isolate that threw. Cloudflare tells its limits apart only by the message. */
export function isolateError(cluster: string, cause: unknown): StatusError {
  const limit = /exceeded (?:its )?(CPU|memory)/i.exec(String(cause))?.[1];
  if (limit === undefined) return serviceUnavailable(`the server of cluster "${cluster}" failed, please try again`);
  return new IsolateLimitError(
    serviceUnavailable(`the request exceeded the ${limit} limit of cluster "${cluster}"`).status,
  );
}
