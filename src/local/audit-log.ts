import type { RequestListener } from 'node:http';
import { join } from 'node:path';
import { rotatingFile } from './files/rotating-file.ts';
import { auditDestinationFlags, auditFileFlags } from './flags/readers/audit.ts';
import type { Options } from './options.ts';
import { UsageError } from './usage.ts';

const DAY_MS = 86_400_000;

/** Takes audit events from the Worker and appends them to a file that rotates, or to standard output. */
export function auditLogService(options: Options): RequestListener {
  const path = auditDestinationFlags.values(options)['audit-log-path'] ?? join(options.data, 'audit.log');
  const write = path === '-' ? (lines: Buffer) => void process.stdout.write(lines) : appender(path, options);
  return (request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', async () => {
      try {
        await write(Buffer.concat(chunks));
        response.writeHead(204).end();
      } catch {
        response.writeHead(507).end();
      }
    });
  };
}

function appender(path: string, options: Options): (lines: Buffer) => Promise<void> {
  const flags = auditFileFlags.values(options);
  try {
    return rotatingFile(path, {
      maxBytes: (flags['audit-log-maxsize'] || Infinity) * 2 ** 20,
      maxBackups: flags['audit-log-maxbackup'] || Infinity,
      maxAgeMs: (flags['audit-log-maxage'] || Infinity) * DAY_MS,
      compress: flags['audit-log-compress'],
    });
  } catch (error) {
    throw new UsageError(`The audit log ${path} cannot be written (${(error as NodeJS.ErrnoException).code}).`);
  }
}
