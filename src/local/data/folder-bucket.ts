/**
 * The service behind the R2 binding of `gunwale start`: each object is a plain file. It implements the calls of workerd's R2
 * protocol that scheduled snapshots make.
 */
import { randomUUID } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { appendFile, mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { dirname, join, sep } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

/** Each method uses some of the fields. */
interface Call {
  method: string;
  object: string;
  /** A folder, ending in a slash. */
  prefix: string;
  uploadId: string;
  partNumber: number;
  parts: { part: number }[];
}

const METADATA_SIZE = 'cf-r2-metadata-size';
const UPLOADS = '.uploads';
const NO_SUCH_KEY = { status: 404, v4code: 10007 };
const INTERNAL_ERROR = { status: 500, v4code: 10001 };
const PRIVATE_FOLDER = { recursive: true, mode: 0o700 };

function within(root: string, ...names: string[]): string {
  const path = join(root, ...names);
  if (!path.startsWith(root + sep)) throw new Error(`${names.join('/')} is outside the bucket`);
  return path;
}

async function describe(root: string, name: string): Promise<object> {
  const { size, mtime } = await stat(within(root, name));
  return { name, size, uploaded: mtime.getTime(), version: '1', etag: `${size}-${mtime.getTime()}` };
}

const methods: Record<string, (root: string, call: Call, value: Buffer) => Promise<unknown>> = {
  get: (root, { object }) => describe(root, object),
  delete: (root, { object }) => rm(within(root, object), { force: true }),
  async list(root, { prefix }) {
    const names = existsSync(within(root, prefix)) ? (await readdir(within(root, prefix))).sort() : [];
    return { objects: await Promise.all(names.map((name) => describe(root, prefix + name))), truncated: false };
  },
  async createMultipartUpload(root) {
    const uploadId = randomUUID();
    await mkdir(within(root, UPLOADS, uploadId), PRIVATE_FOLDER);
    return { uploadId };
  },
  async uploadPart(root, { uploadId, partNumber }, value) {
    await writeFile(within(root, UPLOADS, uploadId, String(partNumber)), value);
    return { etag: String(partNumber) };
  },
  async completeMultipartUpload(root, { object, uploadId, parts }) {
    const [upload, target] = [within(root, UPLOADS, uploadId), within(root, object)];
    const whole = join(upload, 'whole');
    for (const { part } of parts)
      await appendFile(whole, await readFile(within(upload, String(part))), { mode: 0o600, flush: true });
    await mkdir(dirname(target), PRIVATE_FOLDER);
    await rename(whole, target);
    await rm(upload, { recursive: true });
    return describe(root, object);
  },
  abortMultipartUpload: (root, { uploadId }) => rm(within(root, UPLOADS, uploadId), { recursive: true, force: true }),
};

/** A read has its call in a header, a write before the value in its body. */
async function respond(root: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [body, size] = [await buffer(request), Number(request.headers[METADATA_SIZE] ?? 0)];
  const call = JSON.parse(String(request.headers['cf-r2-request'] ?? body.subarray(0, size))) as Call;
  const method = methods[call.method];
  if (method === undefined) throw new Error(`the local bucket does not support ${call.method}`);
  const metadata = JSON.stringify((await method(root, call, body.subarray(size))) ?? {});
  response.writeHead(200, { [METADATA_SIZE]: Buffer.byteLength(metadata) }).write(metadata);
  if (call.method === 'get') await pipeline(createReadStream(within(root, call.object)), response);
  else response.end();
}

/** Serves the folder `root`. The first upload creates the folder. */
export async function bucketService(root: string): Promise<RequestListener> {
  await rm(join(root, UPLOADS), { recursive: true, force: true });
  return (request, response) =>
    respond(root, request, response).catch(({ code, message }: NodeJS.ErrnoException) => {
      const { status, v4code } = code === 'ENOENT' ? NO_SUCH_KEY : INTERNAL_ERROR;
      const error = JSON.stringify({ version: 1, v4code, message }).replace(/[^ -~]/g, '?');
      if (response.headersSent) response.destroy();
      else response.writeHead(status, { 'cf-r2-error': error }).end();
    });
}
