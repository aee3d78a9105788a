/** Which flags each command can honour. */

import { UsageError } from '../usage.ts';
import type { ParsedFlags } from './group.ts';
import { noticesOf, printNotices } from './parse.ts';
import { auditFileFlags } from './readers/audit.ts';
import { canonicalName, flagTable, isSetting } from './table.ts';

const needsAuditFile = ([name, text]: [string, string]): boolean =>
  name in auditFileFlags.flags || (name === 'audit-log-path' && text !== '-' && text !== '');

const spellingsOf = (name: string): string =>
  [...flagTable.keys()]
    .filter((other) => canonicalName(other) === name)
    .map((other) => `--${other}`)
    .join(' or ');

/** The flags to store in a cluster that runs elsewhere. Prints notices, and throws UsageError for a local flag. */
export function storedFlags(parsed: ParsedFlags): ParsedFlags {
  const effective = Object.entries(parsed.given).filter(([name]) => flagTable.get(name)?.status === undefined);
  for (const [name, text] of effective) {
    if (needsAuditFile([name, text]))
      throw new UsageError(
        `--${name} does not apply on Cloudflare, where a Worker has no disk: omit it to send audit events to Workers Logs, or use --audit-webhook-config-file.`,
      );
    if (!isSetting(name)) throw new UsageError(`${spellingsOf(name)} applies only to gunwale start: omit it.`);
  }
  printNotices(noticesOf(parsed));
  return { ...parsed, given: Object.fromEntries(effective) };
}

export function localNotices(command: 'start' | 'dev', parsed: ParsedFlags): string[] {
  const { given } = parsed;
  const notices = noticesOf(parsed);
  if (!given['audit-policy-file'] && (given['audit-log-path'] || given['audit-webhook-config-file']))
    notices.push('nothing is audited without --audit-policy-file.');
  if (command === 'start') return notices;
  for (const [name, text] of Object.entries(given)) {
    if (needsAuditFile([name, text])) notices.push(`--${name}: no effect; dev writes audit events to its output.`);
    if (/^(inspect$|isolate-clusters$|processes$|shutdown-)/.test(name))
      notices.push(`--${name}: no effect; wrangler runs the Worker.`);
  }
  return notices;
}
