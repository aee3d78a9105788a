import type { Account } from './write-budget.ts';

/** What the runtime spends on waking and on the outbox. The items that run pay for it in equal parts. */
export class Overhead implements Account {
  #cost = 0;
  #payers: Account[] = [];

  charge(writes: number): void {
    this.#cost += writes;
  }

  allowsWrite(): boolean {
    return true;
  }

  /** An item has started a step. */
  share(account: Account): void {
    this.#payers.push(account);
  }

  get hasPayers(): boolean {
    return this.#payers.length > 0;
  }

  /**
   * If nothing ran, nobody pays: a client's write caused the wake-up, and only the outbox could tell whether it needs a
   * failover. The supervisor paces such wake-ups instead.
   */
  settle(): void {
    for (const payer of this.#payers) payer.charge(this.#cost / this.#payers.length);
    [this.#cost, this.#payers] = [0, []];
  }
}
