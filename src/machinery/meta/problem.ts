/** Something that is wrong with an object, as a warning, an event or a condition gives it. */
export interface Problem {
  reason: string;
  message: string;
}
