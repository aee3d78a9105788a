/** A fault that the user can mend; its message is the one sentence that is printed. */
export class UsageError extends Error {
  override name = 'UsageError';
}

/** The members of a list with commas. */
export const names = (text: string): string[] => text.split(',').filter((name) => name !== '');
