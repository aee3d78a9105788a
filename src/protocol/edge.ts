/** What Gunwale assumes of Cloudflare. The edge rig models it, and `gunwale doctor --full` checks it. */

// https://developers.cloudflare.com/workers/platform/limits/
export const MAX_URL_BYTES: number = 16 << 10;
export const MAX_HEADER_BYTES: number = 128 << 10;

/** The edge ends a response that is silent for this long. Cloudflare's SDK allows for that, but its manual gives no figure. */
export const IDLE_LIMIT_MS = 300_000;
/** Also below the 60 s of common proxies. */
export const PADDING_MS = 30_000;
/** An alarm can be a minute late, and setting it again postpones it. After this long it counts as lost. */
export const LOST_ALARM_MS = 65_000;

/**
 * The operator's route for `gunwale doctor --full`. It returns an {@link EdgeReport}, or with `?status=502` an error page, or
 * with `?silenceMs=N` a response that is silent for that long, after one byte if `firstByte` is given too.
 */
export const EDGE_PROBE_PATH = '/gunwale/v1/edge';
export const PROBE_HEADER = 'x-gunwale-probe';
export const MAX_PROBE_SILENCE_MS: number = 12 * 3_600_000;

/** A request as the Worker has received it. */
export interface EdgeReport {
  hasPassedEdge: boolean;
  acceptEncoding: string | null;
  clientAcceptEncoding: string | null;
  /** The value of {@link PROBE_HEADER}. */
  probeHeader: string | null;
  /** During a computation without I/O. */
  clockAdvanceMs: number;
  ingressDomain: string | null;
}

/** Cloudflare replaces an origin's response with either status by a page of its own. */
export const PROBED_STATUSES: readonly string[] = ['502', '504'];
/** With a status after it, a name below the ingress domain that shows a {@link probePage}. No generated name has this form. */
export const PROBE_LABEL = 'gunwale-doctor-';
export const UNKNOWN_HOST_PAGE = 'No Ingress is served at this address.';

export const probePage = (status: string): string | undefined =>
  PROBED_STATUSES.includes(status) ? `This is Gunwale's test page for the status ${status}.` : undefined;
