/** Runs the checks of a restore on a whole file, as a job in the controller. */
import { isolateMemory } from '../../util/memory-budget.ts';
import { checkObject } from './checks.ts';
import { isOversized } from './entries.ts';
import { type Chunks, initialReadState, SnapshotError, verifiedLines } from './format.ts';

const STEP_BYTES = 1 << 20;
/** A line as bytes, text, tree, record and proposal. */
const COPIES = 6;
const OVERSIZED_MEMORY = 32 << 20;

/** Returns why the plain file cannot be restored, if it cannot. Holds one line at a time, and no memory when it yields. */
export async function* faultIn(chunks: Chunks): AsyncGenerator<void, string | undefined> {
  const state = initialReadState();
  let [checked, bytes] = [0, 0];
  try {
    for await (const line of verifiedLines(chunks, state)) {
      if (state.objects === checked) continue;
      checked = state.objects;
      const memory = await isolateMemory.reserve(isOversized(line) ? OVERSIZED_MEMORY : COPIES * line.length);
      await checkObject(line, checked).finally(memory.release);
      bytes += line.length;
      if (bytes < STEP_BYTES) continue;
      bytes = 0;
      yield;
    }
  } catch (error) {
    if (error instanceof SnapshotError) return error.message;
    throw error;
  }
  return undefined;
}
