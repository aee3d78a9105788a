import { createServer } from 'node:http';
import { join } from 'node:path';
import type { Options } from './options.ts';
import { rotatingFile } from './rotating-file.ts';
import { UsageError } from './usage.ts';

/** The open audit log. */
export interface AuditLog {
  close(): void;
}

type Where = Pick<
  Options,
  'data' | 'auditLogPath' | 'auditLogMaxSize' | 'auditLogMaxBackup' | 'auditLogMaxAge' | 'auditLogCompress'
>;

const DAY_MS = 86_400_000;

/** Takes audit events from the Worker on a unix socket and appends them to a file that rotates, or to standard output. */
export async function openAuditLog(where: Where, socket: string): Promise<AuditLog> {
  const path = where.auditLogPath ?? join(where.data, 'audit.log');
  const write = path === '-' ? (lines: Buffer) => void process.stdout.write(lines) : appender(path, where);
  const server = createServer((request, response) => {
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
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(socket, resolve);
  });
  return {
    close: () => {
      server.close();
      server.closeAllConnections();
    },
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
