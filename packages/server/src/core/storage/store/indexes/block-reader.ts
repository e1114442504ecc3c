import type { Engine, Env } from "../../../env/index.ts";
import { CRC_BYTES, type RowCodec } from "../engine-format.ts";
import { ENGINE_READ_BYTES } from "../limits.ts";

const READ_BLOCKS_MAX = 64;
/** The engine's thread also serves the rows that commands wait for. On a slow disk, it overlaps its reads. */
const READS_IN_FLIGHT_MAX = 2;
const OVERLAPPED_READS_IN_FLIGHT_MAX = 8;

interface BlockRead {
  readonly key: Uint8Array;
  readonly done: (block: Uint8Array | undefined) => void;
}

/** Reads blocks of index segments. The blocks that one event-loop iteration asks for share engine reads. */
export class BlockReader {
  reads = 0;
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  /** Each search or merge waits for its blocks, and their numbers are limited. */
  #waiting: BlockRead[] = [];
  #inFlight = 0;
  /** The reads of blocks in pieces. Only the first one runs. */
  readonly #large: ((release: () => void) => void)[] = [];

  constructor(env: Env, engine: Engine, codec: RowCodec) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
  }

  /** `done` gets a block with its own buffer, or undefined if it is missing or corrupt. */
  add(key: Uint8Array, done: BlockRead["done"]): void {
    this.reads += 1;
    if (this.#waiting.push({ key, done }) === 1) this.#env.requestIteration();
  }

  /** Runs the reads of large blocks one at a time, so that few of them are in memory. Each must call `release` once. */
  addLarge(read: (release: () => void) => void): void {
    if (this.#large.push(read) === 1) read(this.#releaseLarge);
  }

  readonly #releaseLarge = (): void => {
    this.#large.shift();
    this.#large[0]?.(this.#releaseLarge);
  };

  runIteration(): void {
    if (this.#waiting.length === 0) return;
    const inFlightMax = this.#engine.overlapsReads === true ? OVERLAPPED_READS_IN_FLIGHT_MAX : READS_IN_FLIGHT_MAX;
    while (this.#waiting.length > 0 && this.#inFlight < inFlightMax)
      this.#read(this.#waiting.splice(0, READ_BLOCKS_MAX));
  }

  #read(reads: readonly BlockRead[]): void {
    this.#inFlight += 1;
    const onValues = (values: (Uint8Array | null | undefined)[]): void => {
      this.#inFlight -= 1;
      if (values.length < reads.length) this.#waiting = [...reads.slice(values.length), ...this.#waiting];
      for (const [at, value] of values.entries()) {
        const { key, done } = reads[at] as BlockRead;
        const isValid = value !== null && value !== undefined && this.#codec.isValid(key, value);
        done(isValid ? new Uint8Array(value.subarray(0, -CRC_BYTES)) : undefined);
      }
      this.#env.requestIteration();
    };
    this.#engine.getMany(
      reads.map(({ key }) => key),
      onValues,
      ENGINE_READ_BYTES,
    );
  }
}
