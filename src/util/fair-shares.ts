/**
 * Hierarchical max-min fairness, the rule of every allowance that clients share. Anybody may use what is free. Once nothing
 * is, a client that holds less than another is still served: by preempting that other, or else from a bounded reserve.
 */

/** A path from the widest group to one client. Only siblings are compared, so more members gain a group nothing. */
export type Account = readonly string[];

interface Node<Item> {
  held: number;
  /** Those at or below this node. */
  itemCount: number;
  items?: Set<Item>;
  children?: Map<string, Node<Item>>;
}

type Filter = (node: Node<unknown>) => boolean;

const hasItems: Filter = ({ itemCount }) => itemCount > 0;

function largestChild<Item>({ children }: Node<Item>, filter: Filter): Node<Item> | undefined {
  let largest: Node<Item> | undefined;
  for (const child of children?.values() ?? [])
    if (filter(child) && (largest === undefined || child.held > largest.held)) largest = child;
  return largest;
}

/** What each account holds of one allowance. An `Item` is a holding that can be preempted. */
export class FairShares<Item = never> {
  readonly #root: Node<Item> = { held: 0, itemCount: 0 };

  get total(): number {
    return this.#root.held;
  }

  /** A negative amount releases. */
  add(account: Account, amount: number): void {
    this.#update(account, amount, 0);
  }

  addItem(account: Account, item: Item): void {
    const leaf = this.#update(account, 0, 1);
    leaf.items ??= new Set();
    leaf.items.add(item);
  }

  /** The item must be present. */
  removeItem(account: Account, item: Item): void {
    this.#update(account, 0, -1).items?.delete(item);
  }

  /** Whether, even with `amount` more, the account or one of its groups holds less than a sibling. */
  isBelowShare(account: Account, amount: number): boolean {
    return this.#largerSibling(account, amount, () => true) !== undefined;
  }

  /** The first item of the largest holder in such a sibling. */
  victimFor(account: Account, amount: number): Item | undefined {
    let node = this.#largerSibling(account, amount, hasItems);
    while (node !== undefined && !node.items?.size) node = largestChild(node, hasItems);
    return node?.items?.values().next().value;
  }

  /** For the holdings in a reserve of `size`: at each level, an account gets half of what its siblings leave. */
  fitsReserve(account: Account, amount: number, size: number): boolean {
    let [parent, share]: [Node<Item> | undefined, number] = [this.#root, size];
    for (const name of account) {
      const node: Node<Item> | undefined = parent?.children?.get(name);
      const held = node?.held ?? 0;
      share = (share - (parent?.held ?? 0) + held) / 2;
      if (held + amount > share) return false;
      parent = node;
    }
    return true;
  }

  /** Ages the holdings of a rate, and drops the accounts that fall below `least`. */
  decay(factor: number, least: number): void {
    const pending = [this.#root];
    for (const node of pending) {
      node.held *= factor;
      for (const [name, child] of node.children ?? [])
        if (child.held * factor < least && !hasItems(child)) node.children?.delete(name);
        else pending.push(child);
    }
  }

  #largerSibling(account: Account, amount: number, filter: Filter): Node<Item> | undefined {
    let parent = this.#root;
    for (const name of account) {
      const [own, largest] = [parent.children?.get(name), largestChild(parent, filter)];
      if (largest !== undefined && largest.held > (own?.held ?? 0) + amount) return largest;
      if (own === undefined) break;
      parent = own;
    }
    return undefined;
  }

  #update(account: Account, amount: number, items: number): Node<Item> {
    let node = this.#root;
    node.held += amount;
    for (const name of account) {
      node.children ??= new Map();
      const child = node.children.get(name) ?? { held: 0, itemCount: 0 };
      child.held += amount;
      child.itemCount += items;
      if (child.held > 0 || hasItems(child)) node.children.set(name, child);
      else node.children.delete(name);
      node = child;
    }
    return node;
  }
}

/** The shares of a rate, in which earlier use counts for less and less. */
export class RecentShares<Item = never> extends FairShares<Item> {
  readonly #halfLifeMs: number;
  #decayedAt = 0;

  constructor(halfLifeMs: number) {
    super();
    this.#halfLifeMs = halfLifeMs;
  }

  advance(now: number): void {
    const halvings = Math.abs(now - this.#decayedAt) / this.#halfLifeMs;
    if (halvings < 1) return;
    this.#decayedAt = now;
    this.decay(2 ** -halvings, 1 / 8);
  }
}
