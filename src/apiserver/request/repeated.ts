/**
 * The runtime joins the values of a repeated header with a comma and a space, which a value may hold itself. What hands
 * requests to the Worker therefore puts a tab behind such commas of a value's own, where it can.
 */
const OWN_COMMA = /,(?=[ \t])/g;

/** A value of a header that may be repeated, so that {@link repeatedValues} finds it again after the runtime joined all. */
export const joinable = (value: string): string => value.replace(OWN_COMMA, ',\t');

/** The values of a header that may be repeated. */
export const repeatedValues = (header: string): string[] =>
  header.split(', ').map((value) => value.replace(/,\t(?=[ \t])/g, ','));

/** A header as its client sent it, with its values joined. */
export const asSent = (header: string): string => repeatedValues(header).join(', ');
