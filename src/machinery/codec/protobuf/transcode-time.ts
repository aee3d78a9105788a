/** `"2006-01-02T15:04:05Z"`, with 0 for a digit. */
const FORM = new TextEncoder().encode('"0000-00-00T00:00:00Z"');

/** The Unix time of a JSON string in the form that is stored; undefined for any other. `Date.parse` is several times slower. */
export function secondsOf(json: Uint8Array, start: number, end: number): number | undefined {
  if (end - start !== FORM.length) return undefined;
  for (let i = 0; i < FORM.length; i++) {
    const byte = json[start + i]!;
    if (FORM[i] === 0x30 ? byte < 0x30 || byte > 0x39 : byte !== FORM[i]) return undefined;
  }
  const year = 100 * pair(json, start + 1) + pair(json, start + 3);
  const month = pair(json, start + 6);
  const day = pair(json, start + 9);
  const hour = pair(json, start + 12);
  const minute = pair(json, start + 15);
  const second = pair(json, start + 18);
  if (year < 1970 || month < 1 || month > 12 || day < 1 || day > 31 || hour > 23 || minute > 59 || second > 59)
    return undefined;
  return Date.UTC(year, month - 1, day, hour, minute, second) / 1000;
}

const pair = (json: Uint8Array, at: number): number => 10 * (json[at]! - 0x30) + json[at + 1]! - 0x30;
