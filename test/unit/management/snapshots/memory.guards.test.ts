/** Scheduled snapshots are written and verified within the isolate's budget of memory. */
import { afterEach, expect, it, vi } from 'vitest';
import { MAX_VALUES } from '../../../../src/machinery/codec/limits.ts';
import { SnapshotBucket } from '../../../../src/management/snapshots/bucket.ts';
import { lineOf } from '../../../../src/management/snapshots/entries.ts';
import { FORMAT } from '../../../../src/management/snapshots/format.ts';
import { faultIn } from '../../../../src/management/snapshots/verify.ts';
import { isolateMemory, MemoryExhaustedError } from '../../../../src/util/memory-budget.ts';
import { fileOf } from '../../../support/snapshots.ts';
import { entry } from '../bare-cluster.ts';

const MIB = 1 << 20;
const reserved = (): number => isolateMemory.usage.reserved;

afterEach(() => vi.restoreAllMocks());

/** Runs a job to its end. `atPauses` has the memory that it held at each pause. */
async function finish<T>(job: AsyncGenerator<void, T>): Promise<{ result: T; atPauses: number[] }> {
  const [before, atPauses] = [reserved(), [] as number[]];
  for (;;) {
    const { done, value } = await job.next();
    if (done) return { result: value, atPauses };
    atPauses.push(reserved() - before);
  }
}

/** Starts to write a file of 11 MiB. `parts` has the MiB that each part has, had read and has reserved when it is sent. */
function startUpload() {
  const [before, parts, chunk] = [reserved(), [] as object[], new Uint8Array(MIB)];
  let read = 0;
  const upload = {
    uploadPart: vi.fn(async (_: number, { length }: Uint8Array) => {
      parts.push({ size: length / MIB, read, reserved: (reserved() - before) / MIB });
    }),
    complete: vi.fn(),
    abort: vi.fn(async () => undefined),
  };
  async function* chunks(): AsyncGenerator<Uint8Array, void> {
    while (read < 11) {
      read++;
      yield chunk;
    }
  }
  const deployment = { env: { SNAPSHOTS: { createMultipartUpload: async () => upload } } } as never;
  const bucket = new SnapshotBucket({ deployment, cluster: { metadata: { name: 'a', uid: 'a' } } });
  return { upload, parts, job: bucket.write('name', chunks()) };
}

it('an upload holds one part at a time, within a reservation that it releases before each pause', async () => {
  const reserve = vi.spyOn(isolateMemory, 'reserve');
  const { upload, parts, job } = startUpload();
  expect((await finish(job)).atPauses).toEqual([0, 0]);
  expect(parts).toEqual([
    { size: 5, read: 6, reserved: 10 },
    { size: 5, read: 11, reserved: 10 },
    { size: 1, read: 11, reserved: 10 },
  ]);
  expect(reserve.mock.calls.map(([, options]) => options?.kind)).toEqual(['upload', 'upload', 'upload']);
  expect(upload.complete).toHaveBeenCalledTimes(1);
});

it('an upload that fails keeps no memory and no parts', async () => {
  const before = reserved();
  const { upload, job } = startUpload();
  upload.uploadPart.mockRejectedValueOnce(new Error('R2 is down'));
  await expect(finish(job)).rejects.toThrow('R2 is down');
  expect([reserved() - before, upload.abort.mock.calls.length, upload.complete.mock.calls.length]).toEqual([0, 1, 0]);
});

const configMap = (name: string, value: unknown): string =>
  String(lineOf(entry(`v1/configmaps/${name}`, { data: { value } })));

function verify(lines: string[]): ReturnType<typeof finish<string | undefined>> {
  const settings = { serviceClusterIPRange: '10.96.0.0/12' };
  const header = { ...FORMAT, cluster: 'a', createdAt: '2026-01-01T00:00:00Z', revision: 1, settings };
  return finish(faultIn([fileOf([JSON.stringify(header), ...lines])]));
}

it('a verification reserves memory for each object, and pauses without any after each MiB', async () => {
  const reserve = vi.spyOn(isolateMemory, 'reserve');
  const lines = [...'abc'].map((name) => configMap(name, 'a'.repeat(0.5 * MIB)));
  expect(await verify(lines)).toEqual({ result: undefined, atPauses: [0] });
  expect(reserve.mock.calls).toEqual(lines.map(({ length }) => [6 * length]));
});

it('a verification reserves more for an object of very many values, and blames no file for a lack of memory', async () => {
  const reserve = vi.spyOn(isolateMemory, 'reserve').mockRejectedValue(new MemoryExhaustedError());
  const line = configMap('a', 'VALUES').replace('"VALUES"', JSON.stringify(Array(MAX_VALUES + 1_000).fill(0)));
  await expect(verify([line])).rejects.toThrow(MemoryExhaustedError);
  expect(reserve.mock.calls).toEqual([[32 * MIB]]);
});

it('a verification that finds a fault keeps no memory', async () => {
  const before = reserved();
  expect((await verify([configMap('a', 1)])).result).toContain('object 1 of the snapshot is invalid');
  expect(reserved()).toBe(before);
});
