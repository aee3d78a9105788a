import type { Resource } from '../api/resource.ts';
import { limitingCauses } from '../status/cause-limit.ts';
import type { StatusCause } from '../status/status.ts';

/** A schema has limits of its own: it discards the errors of alternatives and of unchanged values, which must not count. */
export const limitingOwnCauses = ({ custom }: Resource, validate: () => StatusCause[]): StatusCause[] =>
  custom === undefined ? limitingCauses(validate) : validate();
