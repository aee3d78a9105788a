/** Ends the watches of a resource that an upgrade, a rollback or other settings take away. */
import { RELEASES } from '../../../machinery/api/releases.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import type { Keyspace } from '../../../protocol/storage/keyspace.ts';
import { apisDigest, apisDigestIn, MARKER } from '../../config/bootstrap-marker.ts';
import { type ApiSettings, defaultApis } from '../../config/served-apis.ts';

/** Whether some release does not serve a built-in resource by default. */
export const isOptional = ({ groupVersion, resource, custom }: Resource): boolean =>
  custom === undefined && RELEASES.some((release) => !defaultApis(release).get(groupVersion)?.has(resource));

/** Resolves with the revision at which the cluster has taken up other APIs than these, or undefined if the stream ends. */
export async function apiChange(
  keyspace: Keyspace,
  config: ApiSettings,
  signal: AbortSignal,
): Promise<number | undefined> {
  const own = apisDigest(config);
  const stream = await keyspace.watch(
    { prefix: MARKER, start: { type: 'now', consistency: { type: 'linearizable' } } },
    signal,
  );
  try {
    for (let events = await stream.next(); events !== undefined; events = await stream.next()) {
      for (const event of events) {
        if ('record' in event && apisDigestIn(event.record) !== own) return event.record.modRevision;
      }
    }
    return undefined;
  } finally {
    stream.close();
  }
}
