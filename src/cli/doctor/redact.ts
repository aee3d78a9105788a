/** Keeps secrets out of the report, which quotes URLs and the responses of servers and proxies. */
import type { Target } from '../shared/client.ts';

const MASK = '[redacted]';
/** Quoted responses are cut short, so a part of a secret that is this long is removed too. */
const PART = 12;
/** Anything shorter would match ordinary words. */
const SHORTEST = 4;

/** For secrets that the doctor does not hold. The first group stays. */
const SHAPES: RegExp[] = [
  /()-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|$)/gs,
  /(:\/\/)[^\s/]+(?=@)/g,
  /([?&#;][\w.-]+=)[^\s&"'<>]+/g,
  /(\b(?:Bearer|Basic) +)[^\s"'<>]+/gi,
  /((?:cookie|authorization)\\?["']?\s*[:=]\s*\\?["']?)[^\s"'<>;]+(?:; *[^\s"'<>;=]+=[^\s"'<>;]*)*/gi,
  /((?:token|secret|password|passwd|signature|assertion|[\w"'-]key)(?:-data)?\\?["']?\s*[:=]\s*)(?:\\?"[^"]*"?|'[^']*'?|[^\s"'<>,]+)/gi,
  /()\beyJ[\w-]{8,}(?:\.[\w-]*){0,2}/g,
  /()\bgunwale-(?:admin|operator|user|root)-[\w-]+/g,
  /()\b[0-9a-f]{32,}\b/gi,
];
const OPAQUE = /[\w+/-]{32,}={0,2}/g;

const looksRandom = (word: string): boolean => [/[a-z]/, /[A-Z]/, /\d/].every((kind) => kind.test(word));

export class Redactor {
  /** Not secret, but left out of a report for others. */
  readonly hosts: string[] = [];
  readonly #parts = new Set<string>();

  /** Returns the secret. */
  add(secret: string): string {
    if (secret.length < SHORTEST) return secret;
    for (const form of [secret, encodeURIComponent(secret.toWellFormed()), Buffer.from(secret).toString('base64')])
      for (let at = 0; at <= Math.max(0, form.length - PART); at++) this.#parts.add(form.slice(at, at + PART));
    return secret;
  }

  addTarget({ server, authorization, identity }: Target): void {
    const { username, password, hostname } = URL.parse(server) ?? {};
    if (hostname) this.hosts.push(hostname);
    const key = identity?.key.replace(/-----[A-Z ]+-----/g, '').trim();
    for (const secret of [authorization?.replace(/^\w+ /, ''), key, password || username]) if (secret) this.add(secret);
  }

  redact(text: string): string {
    const unshaped = SHAPES.reduce((rest, shape) => rest.replace(shape, '$1\0'), text.replaceAll('\0', ' '));
    const characters = unshaped.split('');
    for (const part of this.#parts)
      for (let at = unshaped.indexOf(part); at >= 0; at = unshaped.indexOf(part, at + 1))
        characters.fill('\0', at, at + part.length);
    return characters
      .join('')
      .replace(OPAQUE, (word) => (looksRandom(word) ? '\0' : word))
      .replace(/\0+/g, MASK);
  }
}
