import * as v from 'valibot';

export const DEFAULT_COMPACTION_SECONDS = 300;

const schema = v.object({
  tenant: v.optional(v.object({ together: v.optional(v.boolean(), false) }), {}),
  compactionIntervalSeconds: v.optional(v.number(), DEFAULT_COMPACTION_SECONDS),
});

/** The fields of `GUNWALE_CONFIG` that replicas use. The full schema would load the API server into their isolates. */
export function replicaSettings(config = '{}'): { together: boolean; compactionIntervalSeconds: number } {
  const { tenant, compactionIntervalSeconds } = v.parse(schema, JSON.parse(config));
  return { together: tenant.together, compactionIntervalSeconds };
}
