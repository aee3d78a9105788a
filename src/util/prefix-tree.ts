interface Node<T> {
  /** What the node adds to its parent's key. */
  part: string;
  value?: T;
  /** By the first character of their part. */
  children?: Map<string, Node<T>>;
}

function commonLength(part: string, key: string, from: number): number {
  let length = 0;
  while (length < part.length && part[length] === key[from + length]) length++;
  return length;
}

/** A radix tree. Each operation takes time in proportion to its argument, however many keys there are. */
export class PrefixTree<T> {
  readonly #root: Node<T> = { part: '' };

  /** The value of the key, which `create` makes if there is none. */
  obtain(key: string, create: () => T): T {
    let node = this.#root;
    for (let at = 0; at < key.length; at += node.part.length) {
      node.children ??= new Map();
      let child = node.children.get(key[at]!) ?? { part: key.slice(at) };
      const length = commonLength(child.part, key, at);
      if (length < child.part.length) {
        const rest = { ...child, part: child.part.slice(length) };
        child = { part: child.part.slice(0, length), children: new Map([[rest.part[0]!, rest]]) };
      }
      node.children.set(key[at]!, child);
      node = child;
    }
    node.value ??= create();
    return node.value;
  }

  /** The values of the keys that the text begins with, the shortest first. */
  *along(text: string): Generator<T, void> {
    let [node, at] = [this.#root as Node<T> | undefined, 0];
    while (node !== undefined && text.startsWith(node.part, at)) {
      if (node.value !== undefined) yield node.value;
      at += node.part.length;
      node = node.children?.get(text.charAt(at));
    }
  }
}
