import type { Engine, EngineSnapshot, KeyBounds, RangeOptions, RangeResult } from "../../env/index.ts";

/** Reads a key range of the engine in bounded steps. Each `next` continues after the last key of the previous one. */
export class RangeReader {
  readonly #source: Pick<Engine | EngineSnapshot, "range">;
  readonly #options: RangeOptions;
  #from: Uint8Array;

  constructor(source: Pick<Engine | EngineSnapshot, "range">, options: RangeOptions & { readonly stepsMax?: never }) {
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

/** The limits of one engine read of `forEachRow`. */
export const READ_LIMITS = { rowsMax: 1_000, bytesMax: 1_048_576, values: true } as const;

/** Calls `visit` for each row of a range. `done` gets the file and offset if the engine cannot read the range. */
export function forEachRow(
  engine: Engine,
  range: KeyBounds,
  visit: (key: Uint8Array, value: Uint8Array) => void,
  done: (corruption: string | undefined) => void,
): void {
  const reader = new RangeReader(engine, { ...READ_LIMITS, ...range });
  const onRange = ({ rows, complete, corruption }: RangeResult): void => {
    if (corruption !== undefined) return done(corruption);
    for (const [key, value] of rows) visit(key, value);
    if (complete) done(undefined);
    else reader.next(onRange);
  };
  reader.next(onRange);
}

/** Returns the smallest key that is greater than `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}
