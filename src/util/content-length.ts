/** Undefined if the header is missing, or is not one number. */
export function contentLength(headers: { get(name: string): string | null }): number | undefined {
  const length = headers.get('content-length') ?? '';
  return /^\d{1,15}$/.test(length) ? Number(length) : undefined;
}
