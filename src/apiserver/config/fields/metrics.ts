import * as v from 'valibot';

export const metricFields = {
  /** Families that `/metrics` leaves out. As in kube-apiserver, unknown names have no effect. */
  disabledMetrics: v.optional(v.array(v.string())),
} satisfies v.ObjectEntries;
