/** How the commands describe an upgrade or rollback. */
import * as v from 'valibot';
import { type Release, releasesUpTo } from '../../machinery/api/releases.ts';

/** The check reads every built-in object before the server responds. */
export const CHANGE_TIMEOUT_MS = 300_000;

export interface VersionChange {
  from: Release;
  to: Release;
}

export const changeBetween = (from: Release | undefined, to: Release | undefined): VersionChange | undefined =>
  from && to && from !== to ? { from, to } : undefined;

const STATUS = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    kind: v.literal('Status'),
    message: v.string(),
    details: v.fallback(
      v.optional(v.object({ causes: v.array(v.object({ reason: v.optional(v.string()), message: v.string() })) })),
      undefined,
    ),
  }),
);

export type Status = Omit<v.InferOutput<typeof STATUS>, 'kind'>;

export function statusOf(body: string): Status | undefined {
  const parsed = v.safeParse(STATUS, body);
  return parsed.success ? parsed.output : undefined;
}

/** Such as "upgraded from Kubernetes 1.36 to 1.37". */
export const changeText = ({ from, to }: VersionChange): string =>
  `${releasesUpTo(to).includes(from) ? 'upgraded' : 'rolled back'} from Kubernetes ${from} to ${to}`;

/** One line for each cause of a 422. */
export function rejectionText(cluster: string, change: VersionChange, { message, details }: Status): string {
  const causes = details?.causes.map((cause) => cause.message.replace(/^Forbidden: /, '')) ?? [message];
  const lines = causes.map((cause) => `  - ${cause.replace(/\s+/g, ' ')}`);
  return [`Cluster ${cluster} cannot be ${changeText(change)}:`, ...lines].join('\n');
}
