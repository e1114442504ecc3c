/** Records how to undo each change of a batch's state, so that the batch can be rolled back to any of its requests. */
export class UndoLog {
  readonly #steps: (() => void)[] = [];

  /** The position to pass to `rollBack`. */
  get length(): number {
    return this.#steps.length;
  }

  add(undo: () => void): void {
    this.#steps.push(undo);
  }

  /** Sets a key of the map, or deletes it if `value` is undefined, and records how to undo that. */
  set<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | undefined): void {
    const before = map.get(key);
    if (value === undefined) map.delete(key);
    else map.set(key, value);
    this.add(before === undefined ? () => map.delete(key) : () => map.set(key, before));
  }

  /** Appends to the list, and records how to undo that. */
  push<Item>(list: Item[], item: Item): void {
    list.push(item);
    this.add(() => list.pop());
  }

  rollBack(length: number): void {
    while (this.#steps.length > length) this.#steps.pop()?.();
  }
}
