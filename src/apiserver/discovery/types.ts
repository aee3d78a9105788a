import type { LocalVersion } from '../../machinery/api/api-service.ts';
import type { RequestInfo } from '../../machinery/api/identity.ts';
import type { AggregatedDocuments } from '../aggregation/documents.ts';
import type { ApiSettings } from '../config/served-apis.ts';
import type { Metrics } from '../metrics/metrics.ts';
import type { ClientHeaders } from '../request/client-request.ts';
import type { AggregatedVersions, CustomRows } from './catalog.ts';
import type { HealthProbes } from './health.ts';

/** What a request for discovery says. */
export interface DiscoveryRequest {
  info: Pick<RequestInfo, 'route' | 'params' | 'prefix'>;
  method: string;
  /** Without it, no document is streamed. */
  signal?: AbortSignal;
  headers: ClientHeaders;
  cf?: Request['cf'];
  query: URLSearchParams;
  /** The server's address for clients, `host:port`. */
  host: string;
  /** Told of documents that are answered, for the audit and the metrics. */
  answered?: (body: Uint8Array, contentType: string) => void;
}

/** What the answers are made from. */
export interface DiscoveryDeps {
  /** Which built-in APIs and features are on; the defaults when left out. */
  config?: ApiSettings;
  /** Rows of the tenant's served custom resources. */
  custom: CustomRows;
  /** Group versions of other servers, of the same bundle. */
  aggregated: AggregatedVersions;
  localVersions?: readonly LocalVersion[];
  /** What other servers say of themselves; absent where there are none. */
  documents?: AggregatedDocuments;
  health: HealthProbes;
  metrics: Metrics;
  /** Flags that the server was started with, by name. */
  flags?: Readonly<Record<string, string>>;
  /** The clock of headers such as Expires; that of the runtime when left out. */
  now?(): Date;
}
