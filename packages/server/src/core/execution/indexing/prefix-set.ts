/** Tests keys for many prefixes, in logarithmic time. Keys and prefixes are latin1 strings. */
export class PrefixSet {
  /** They are sorted, and none begins with another. */
  readonly #prefixes: string[] = [];

  constructor(prefixes: readonly string[]) {
    for (const prefix of prefixes.toSorted()) if (!this.covers(prefix)) this.#prefixes.push(prefix);
  }

  readonly covers = (key: string): boolean => {
    const prefixes = this.#prefixes;
    let low = 0;
    for (let high = prefixes.length; low < high; ) {
      const middle = (low + high) >>> 1;
      if ((prefixes[middle] as string) <= key) low = middle + 1;
      else high = middle;
    }
    return low > 0 && key.startsWith(prefixes[low - 1] as string);
  };

  /** The beginning that all prefixes share. */
  get common(): string {
    const [first = "", last = ""] = [this.#prefixes[0], this.#prefixes.at(-1)];
    let length = 0;
    while (length < first.length && first[length] === last[length]) length += 1;
    return first.slice(0, length);
  }
}
