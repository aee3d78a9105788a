import { spend } from '../../util/work-meter.ts';
import { causes as plain, type StatusCause } from '../status/status.ts';

const lengthOf = ({ field = '', message = '' }: StatusCause): number => field.length + message.length;

/** Counts an error on the work meter: its path and the value or rule that it quotes can each be megabytes long. */
export function counted(cause: StatusCause): StatusCause {
  spend(100 + 4 * lengthOf(cause));
  return cause;
}

type Constructor = (...args: never[]) => StatusCause;

/** The constructors of errors, {@link counted}. */
export const causes = Object.fromEntries(
  Object.entries<Constructor>(plain).map(([name, make]) => [name, (...args: never[]) => counted(make(...args))]),
) as typeof plain;
