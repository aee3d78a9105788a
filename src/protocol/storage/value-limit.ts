import { isTerminating, plainLength } from './encrypted-value.ts';

export const MAX_VALUE: number = 3 << 20;
/** For the deletion mark, finalizers and conditions of an object that only just fitted. */
const DELETION_BYTES = 16 << 10;

export function isValueTooLarge(record: { key: string; value: Uint8Array }): boolean {
  const excess = plainLength(record) - MAX_VALUE;
  return excess > 0 && (excess > DELETION_BYTES || !isTerminating(record.value));
}
