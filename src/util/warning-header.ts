/** The texts of a response's `Warning: 299 - "TEXT"` headers, which HTTP clients join with commas. */
export const warningTexts = (header: string | null | undefined): string[] =>
  [...(header ?? '').matchAll(/(?:^|, ?)299 - "((?:[^"\\]|\\.)*)"/gy)].map(([, text]) => text!.replace(/\\(.)/g, '$1'));
