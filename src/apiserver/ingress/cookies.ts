/** Of a pair in `Cookie`, or of a `Set-Cookie` value. */
export const cookieName = (pair: string): string => pair.split('=', 1)[0]!.trim();

/** A browser sends a name once for each path that has it. */
export const cookieValues = (headers: Pick<Headers, 'get'>, name: string): string[] =>
  (headers.get('cookie') ?? '')
    .split(';')
    .filter((pair) => cookieName(pair) === name)
    .map((pair) => pair.slice(pair.indexOf('=') + 1).trim());
