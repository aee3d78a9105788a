import type { RequestListener } from 'node:http';
import { join } from 'node:path';
import type { Options } from './options.ts';
import { rotatingFile } from './rotating-file.ts';
import { UsageError } from './usage.ts';

type Where = Pick<
  Options,
  'data' | 'auditLogPath' | 'auditLogMaxSize' | 'auditLogMaxBackup' | 'auditLogMaxAge' | 'auditLogCompress'
>;

const DAY_MS = 86_400_000;

/** Takes audit events from the Worker and appends them to a file that rotates, or to standard output. */
export function auditLogService(where: Where): RequestListener {
  const path = where.auditLogPath ?? join(where.data, 'audit.log');
  const write = path === '-' ? (lines: Buffer) => void process.stdout.write(lines) : appender(path, where);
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

function appender(path: string, where: Where): (lines: Buffer) => Promise<void> {
  try {
    return rotatingFile(path, {
      maxBytes: (where.auditLogMaxSize || Infinity) * 2 ** 20,
      maxBackups: where.auditLogMaxBackup || Infinity,
      maxAgeMs: (where.auditLogMaxAge || Infinity) * DAY_MS,
      compress: where.auditLogCompress ?? false,
    });
  } catch (error) {
    throw new UsageError(`The audit log ${path} cannot be written (${(error as NodeJS.ErrnoException).code}).`);
  }
}
