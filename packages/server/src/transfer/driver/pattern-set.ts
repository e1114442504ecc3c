import { Glob } from "../../core/base/index.ts";

/** Glob patterns, indexed by their literal prefixes, so that a name is compared only with those that could match it. */
export class PatternSet {
  readonly #byPrefix: Map<string, Glob[]> = new Map();
  readonly #prefixLengths: readonly number[];

  constructor(patterns: readonly string[]) {
    for (const pattern of patterns) {
      const glob = new Glob(Buffer.from(pattern).toString("latin1"));
      const prefix = glob.literalPrefix;
      if (this.#byPrefix.get(prefix)?.push(glob) === undefined) this.#byPrefix.set(prefix, [glob]);
    }
    this.#prefixLengths = [...new Set(Array.from(this.#byPrefix.keys(), ({ length }) => length))];
  }

  /** `name` has one character per byte. */
  matches(name: string): boolean {
    return this.#prefixLengths.some(
      (length) =>
        length <= name.length && this.#byPrefix.get(name.slice(0, length))?.some((glob) => glob.matches(name)),
    );
  }
}
