/** Reads the Services that the routes of a table name, with their endpoints. */
import { SERVICE_LABEL } from '../../machinery/meta/ingress.ts';
import type { Selector, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { temporary } from '../../util/work-meter.ts';
import { namedAs } from '../admission/lookup.ts';
import { decoded, type RecordReader } from './route-records.ts';
import { byNamespace, relativeName, type Services, summarizeService } from './services.ts';

export const SLICES = '/registry/endpointslices/';

export interface ServiceQuery {
  /** Of the table. */
  home: string;
  /** As `relativeName` gives them. */
  names: readonly string[];
  serviceRange: string;
}

export async function readServices(
  reader: RecordReader,
  { home, names, serviceRange }: ServiceQuery,
): Promise<Services> {
  const read = ([namespace, values]: [string, string[]]): Promise<StoredRecord[][]> => {
    const selector: Selector = { labels: [{ op: 'in', key: SERVICE_LABEL, values }], fields: [] };
    return Promise.all([
      reader.list({ prefix: `/registry/services/specs/${namespace}/`, selector: namedAs(values) }),
      reader.list({ prefix: `${SLICES}${namespace}/`, selector }),
    ]);
  };
  const summarize = ([records = [], slices = []]: StoredRecord[][]) => {
    const slicesOf = Map.groupBy(slices, ({ meta }) => meta.labels[SERVICE_LABEL]);
    return records.map((record) => {
      const objects = temporary(() => {
        const service = decoded(record);
        return { service, slices: (slicesOf.get(service.metadata.name) ?? []).map(decoded) };
      });
      const { namespace = '', name = '' } = objects.service.metadata;
      const summary = summarizeService(objects.service, objects.slices, serviceRange, home);
      return [relativeName(home, namespace, name), summary] as const;
    });
  };
  const all = await Promise.all([...byNamespace(home, names)].map(read));
  return reader.compute(() => new Map(all.flatMap(summarize)));
}
