/** Records how to take back each effect of a batch, so that its requests can run again from any one of them on. */
export class UndoLog {
  readonly #steps: (() => void)[] = [];

  /** The position to pass to `rollBack`. */
  get length(): number {
    return this.#steps.length;
  }

  add(undo: () => void): void {
    this.#steps.push(undo);
  }

  /** Sets an entry of the map, or deletes it if `value` is undefined. */
  set<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | undefined): void {
    const before = map.get(key);
    if (value === undefined) map.delete(key);
    else map.set(key, value);
    this.add(before === undefined ? () => map.delete(key) : () => map.set(key, before));
  }

  push<Item>(list: Item[], item: Item): void {
    list.push(item);
    this.add(() => list.pop());
  }

  rollBack(length: number): void {
    while (this.#steps.length > length) this.#steps.pop()?.();
  }
}
