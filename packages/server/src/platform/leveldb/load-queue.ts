import { close, open, read } from "node:fs";
import type { Extent } from "./files.ts";

/** A larger extent is read in parts. Network disks count a read of up to this size as one operation. */
const READ_BYTES_MAX = 256 << 10;
/** All reads share this buffer, because nobody looks at their bytes. */
const discarded = Buffer.allocUnsafeSlow(READ_BYTES_MAX);

type Read = (extent: Extent, done: () => void) => void;

/** Reads on libuv's thread pool. It ignores errors, which LevelDB meets and reports if it still needs the bytes. */
export const readAndDiscard: Read = ({ file, offset, bytes }, done) => {
  if (typeof file === "number") return read(file, discarded, 0, bytes, offset, done);
  open(file, "r", (error, opened) => {
    if (error === null) read(opened, discarded, 0, bytes, offset, () => close(opened, done));
    else done();
  });
};

/** Starts the reads of loads in order, a limited number at a time. `ColdReads` and `ReadAhead` bound its length. */
export class LoadQueue {
  readonly #read: Read;
  readonly #readsMax: () => number;
  readonly #waiting: { readonly part: Extent; readonly done: () => void }[] = [];
  #reads = 0;

  constructor(readPart: Read, readsMax: () => number) {
    this.#read = readPart;
    this.#readsMax = readsMax;
  }

  /** The extents must have at least one byte in total. */
  add(extents: readonly Extent[], onLoaded: () => void): void {
    let partsLeft = 0;
    const done = (): void => {
      this.#reads -= 1;
      partsLeft -= 1;
      if (partsLeft === 0) onLoaded();
      this.#startReads();
    };
    for (const { file, offset, bytes } of extents) {
      for (let at = 0; at < bytes; at += READ_BYTES_MAX) {
        partsLeft += 1;
        this.#waiting.push({ part: { file, offset: offset + at, bytes: Math.min(READ_BYTES_MAX, bytes - at) }, done });
      }
    }
    this.#startReads();
  }

  #startReads(): void {
    // Accepted loads must complete even if the limit has fallen to 0.
    while (this.#reads < Math.max(1, this.#readsMax())) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.#reads += 1;
      this.#read(next.part, next.done);
    }
  }
}
