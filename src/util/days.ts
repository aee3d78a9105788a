/** Go's durations have no days, so `1d12h` becomes `36h`. Any other text stays as it is. */
export function daysAsHours(duration: string): string {
  return duration.replace(
    /^(\d{1,9}(?:\.\d{1,9})?)d(?:(\d{1,9})h)?/,
    (_, days: string, hours = '0') => `${Number((Number(days) * 24 + Number(hours)).toFixed(8))}h`,
  );
}
