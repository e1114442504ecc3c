import type { SeededRandom } from "../../core/base/index.ts";

/** The reference model of the store: a map that can pick a random key in constant time and remembers deleted keys. */
export class ReferenceModel {
  readonly #values = new Map<string, string>();
  /** All keys of the map, in arbitrary order. `#positions` maps each key to its index here. */
  readonly #keys: string[] = [];
  readonly #positions = new Map<string, number>();
  readonly #deleted: string[] = [];

  get size(): number {
    return this.#keys.length;
  }

  get(key: string): string | undefined {
    return this.#values.get(key);
  }

  has(key: string): boolean {
    return this.#values.has(key);
  }

  put(key: string, value: string): void {
    if (!this.#values.has(key)) {
      this.#positions.set(key, this.#keys.length);
      this.#keys.push(key);
    }
    this.#values.set(key, value);
  }

  delete(key: string): void {
    const position = this.#positions.get(key);
    if (position === undefined) return;
    const last = this.#keys.pop() as string;
    if (last !== key) {
      this.#keys[position] = last;
      this.#positions.set(last, position);
    }
    this.#positions.delete(key);
    this.#values.delete(key);
    this.#deleted.push(key);
  }

  /** Returns an existing key, or undefined if the map is empty. */
  randomKey(random: SeededRandom): string | undefined {
    return this.#keys[random.below(this.#keys.length)];
  }

  /** Returns a key that was deleted. It may have been put again since. */
  randomDeleted(random: SeededRandom): string | undefined {
    return this.#deleted[random.below(this.#deleted.length)];
  }
}
