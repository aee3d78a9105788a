import { isOn } from '../api/features.ts';
import type { StatusCause } from '../status/status.ts';

/** Without repeats, in the releases whose declarative validation removes them. */
export function distinctCauses(causes: StatusCause[]): StatusCause[] {
  if (causes.length < 2 || !isOn('DistinctValidationErrors')) return causes;
  return [...new Map(causes.map((cause) => [`${cause.field}: ${cause.message}`, cause])).values()];
}
