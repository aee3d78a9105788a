/** Bounds the errors of one object. Each may quote a whole list, so unbounded they grow with the square of the object. */

export interface Cause {
  reason?: string;
  message?: string;
  field?: string;
}

/** What a response lists. */
export const MAX_CAUSES = 1_000;
const MAX_CHARACTERS = 512 << 10;
const MAX_MESSAGE = 64 << 10;
/** Validation goes on for longer, since validators discard some errors and repeat others. */
const SLACK = 4;

const TOO_MANY = {
  reason: 'FieldValueTooMany',
  message: 'Too many errors: correct these to see the others',
  field: '<nil>',
};

class LimitReached extends Error {}

/** Set only during the synchronous call in {@link limitingCauses}. */
let made: { causes: Cause[]; characters: number } | undefined;

const lengthOf = ({ field = '', message = '' }: Cause): number => field.length + message.length;

export const shortened = (text: string, length: number = MAX_MESSAGE): string =>
  text.length > length ? `${text.slice(0, length).toWellFormed()}...` : text;

/** For text that was built for an error, and may not all appear in it. */
export function countText({ length }: string): void {
  if (made !== undefined) made.characters += length;
}

/** Every constructor of a cause passes it through here. */
export function counted<T extends Cause>(cause: T): T {
  if (made === undefined) return cause;
  made.causes.push(cause);
  made.characters += lengthOf(cause);
  if (made.causes.length > SLACK * MAX_CAUSES || (made.characters > SLACK * MAX_CHARACTERS && made.causes.length > 2))
    throw new LimitReached();
  return cause;
}

/** Runs a validator, and stops it once it has found more errors than a response can list. */
export function limitingCauses<T extends Cause>(validate: () => T[]): T[] {
  if (made !== undefined) return validate();
  made = { causes: [], characters: 0 };
  try {
    return validate();
  } catch (error) {
    if (!(error instanceof LimitReached)) throw error;
    return [...made.causes, TOO_MANY] as T[];
  } finally {
    made = undefined;
  }
}

/** The first causes, as many as fit in a response. */
export function reportedCauses<T extends Cause>(causes: readonly T[]): T[] {
  const reported: T[] = [];
  let characters = 0;
  for (const cause of causes) {
    if (reported.length === MAX_CAUSES || characters >= MAX_CHARACTERS) return [...reported, TOO_MANY as T];
    const { field = '', message = '' } = cause;
    const isLong = Math.max(field.length, message.length) > MAX_MESSAGE;
    reported.push(isLong ? { ...cause, field: shortened(field), message: shortened(message) } : cause);
    characters += lengthOf(reported.at(-1)!);
  }
  return reported;
}
