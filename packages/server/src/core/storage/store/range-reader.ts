import type { Engine, EngineSnapshot, RangeResult } from "../../env/index.ts";

export interface RangeReaderOptions {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly rowsMax: number;
  readonly bytesMax: number;
  readonly values: boolean;
}

/** Reads a key range of the engine in bounded steps. Each `next` continues after the last key of the previous one. */
export class RangeReader {
  readonly #source: Pick<Engine | EngineSnapshot, "range">;
  readonly #options: RangeReaderOptions;
  #from: Uint8Array;

  constructor(source: Pick<Engine | EngineSnapshot, "range">, options: RangeReaderOptions) {
    this.#source = source;
    this.#options = options;
    this.#from = options.from;
  }

  next(done: (result: RangeResult) => void): void {
    this.#source.range({ ...this.#options, from: this.#from }, (result) => {
      const last = result.rows.at(-1);
      if (last !== undefined) this.#from = successor(last[0]);
      done(result);
    });
  }
}

/** Returns the smallest key that is greater than `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}
