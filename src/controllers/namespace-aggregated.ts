/** The part of namespace deletion that other API servers hold. */
import type { AggregatedVersion } from '../machinery/api/api-service.ts';
import { mapOf, objects, text, texts } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { type ContentReport, countRemaining } from './namespace-conditions.ts';
import { ApiError } from './runtime/api-error.ts';
import { type ApiClient, pathOf, unlessMissing } from './runtime/connection.ts';
import { type Pause, pageByPage } from './runtime/task.ts';

const PAGE = 500;
const BACKGROUND = { propagationPolicy: 'Background' };

export interface AggregatedResource extends Pick<AggregatedVersion, 'group' | 'version' | 'groupVersion'> {
  resource: string;
  namespaced: true;
  verbs: string[];
}

/** The namespaced resources that can be deleted, each in its preferred version. Notes the versions that do not respond. */
export async function discoverAggregated(
  api: ApiClient,
  versions: readonly AggregatedVersion[],
  report: ContentReport,
): Promise<AggregatedResource[]> {
  const found = new Map<string, AggregatedResource>();
  const real = versions.filter(({ simulated }) => !simulated);
  for (const { group, version, groupVersion } of real.toSorted((a, b) => b.versionPriority - a.versionPriority)) {
    const discovery = await api.get(`/apis/${groupVersion}`).catch(() => undefined);
    if (discovery === undefined) report.undiscovered.push(groupVersion);
    for (const entry of objects(discovery?.resources)) {
      const [resource, verbs] = [text(entry.name), texts(entry.verbs)];
      const isContent = entry.namespaced === true && /^[a-z0-9-]+$/.test(resource) && verbs.includes('delete');
      if (isContent && !found.has(`${resource}.${group}`))
        found.set(`${resource}.${group}`, { group, version, groupVersion, resource, namespaced: true, verbs });
    }
  }
  return [...found.values()];
}

/** Resolves to false where the server turns out not to offer the operation. */
const isSupported = (request: Promise<unknown>): Promise<boolean> =>
  request.then(
    () => true,
    (error: unknown) => {
      if (error instanceof ApiError && error.isUnsupported) return false;
      throw error;
    },
  );

export async function emptyAggregated(
  api: ApiClient,
  pause: Pause,
  resource: AggregatedResource,
  namespace: string,
  report: ContentReport,
): Promise<void> {
  const collection = pathOf(resource, namespace);
  const each = (visit: (metadata: JsonObject) => unknown): Promise<boolean> =>
    isSupported(
      pageByPage(pause, async (token) => {
        const query = new URLSearchParams({ limit: String(PAGE), ...(token !== '' && { continue: token }) });
        const page: KubeObject = await api.listMetadata(`${collection}?${query}`);
        for (const item of objects(page.items)) await visit(mapOf(item.metadata));
        return text(mapOf(page.metadata).continue) || undefined;
      }),
    );
  let fault: string | undefined;
  const note = (error: unknown): void => {
    if (!(error instanceof ApiError)) throw error;
    fault ??= error.message;
  };
  try {
    if (!resource.verbs.includes('deletecollection') || !(await isSupported(api.delete(collection, BACKGROUND))))
      await each(({ name }) =>
        unlessMissing(api.delete(pathOf(resource, namespace, text(name)), BACKGROUND)).catch(note),
      );
    await each(({ finalizers }) => countRemaining(report, resource, texts(finalizers)));
  } catch (error) {
    note(error);
  }
  if (fault !== undefined) report.faults.push(fault);
}
