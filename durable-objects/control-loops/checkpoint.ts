/**
 * Replicates what a successor needs of the stored state: the write budget, the work that is set aside, and the reported
 * health. Delays, notes and the record of attempts are safe to lose.
 */
import type { LoopConnection, Succession } from '../../src/controllers/runtime/connection.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import type { WriteBudget } from './budget/write-budget.ts';
import { StoredState } from './stored-state.ts';

const PARTS = ['setAside', 'supervisor'];
const RETRY_MS = 5_000;

/** An object without state of its own starts from the checkpoint. */
export async function openState(storage: DurableObjectStorage, connection: LoopConnection): Promise<StoredState> {
  const { succession, isBuiltIn } = connection;
  const state = await StoredState.open(storage);
  const isSuccessor = succession.generation > 0;
  // The first object of a cluster without limits usually stores nothing, and would ask at every start.
  if (state.isEmpty && (isSuccessor || !isBuiltIn)) {
    const text = await succession.readCheckpoint();
    if (text !== undefined || isSuccessor) state.inherit(JSON.parse(text ?? '{}'));
  }
  state.part('generation', () => succession.generation || undefined);
  return state;
}

export class Checkpoint {
  readonly #state: StoredState;
  readonly #budget: WriteBudget;
  readonly #succession: Succession;
  #notBefore = 0;

  constructor(state: StoredState, budget: WriteBudget, succession: Succession) {
    [this.#state, this.#budget, this.#succession] = [state, budget, succession];
  }

  async write(): Promise<void> {
    const parts = Object.fromEntries(PARTS.map((name) => [name, this.#state.current(name)]));
    await this.#budget.replicate((budget) => this.#succession.writeCheckpoint(JSON.stringify({ ...parts, budget })));
  }

  /** In the background. */
  writeIfDue(now: number): void {
    if (!this.#budget.needsCheckpoint || now < this.#notBefore) return;
    this.#notBefore = now + RETRY_MS;
    this.write().then(
      () => {
        this.#notBefore = 0;
      },
      (error: unknown) => logPlatformError("replicating the controllers' budget", error),
    );
  }
}
